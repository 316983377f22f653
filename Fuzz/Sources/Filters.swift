import MartletBytes
import MartletClocks
import MartletRecords

@testable import MartletFilterLanguage

/// A filter expression or its short form up to the first line end, and then a record's key and value.
enum Filters {
    /// The body of a record without key and value, and with the header `a` of the value `1`.
    private static let body: [UInt8] = [0, 0, 0, 1, 1, 2, 2, UInt8(ascii: "a"), 2, UInt8(ascii: "1")]

    static func run(_ input: inout FuzzInput) {
        let line = input.rest.prefix { $0 != UInt8(ascii: "\n") }
        let content = UnsafeRawBufferPointer(rebasing: input.rest.dropFirst(line.count + 1))
        let text = String(decoding: line, as: UTF8.self)
        if let condition = FieldCondition(text), let expression = FilterExpression(allOf: [condition]) {
            evaluate(expression, on: content)
        }
        let expression: FilterExpression
        do throws(FilterError) {
            expression = try FilterExpression(text, now: WallTime(timestamp: 1_800_000_000_000))
        } catch {
            require(error.position.upperBound <= text.unicodeScalars.count, "an error lies outside of its filter")
            _ = error.excerpt(of: text)
            return
        }
        evaluate(expression, on: content)
        if case .matches(_, let pattern) = expression.root, !pattern.mayOccur(in: content) {
            require(!pattern.occurs(in: content), "the literals of a pattern rule out a match")
        }
    }

    private static func evaluate(_ expression: FilterExpression, on content: UnsafeRawBufferPointer) {
        let evaluator = FilterEvaluator(expression, limitsWork: true)
        body.withUnsafeBytes { body in
            let headers = requireSuccess("reading the headers") { try RecordView(body: body).headers }
            for value in [FilterInput.Part.bytes(content), .decoded(content), .undecodable(content), .null] {
                let record = FilterInput(
                    partition: 0, offset: .max, timestamp: -1, key: .bytes(content), value: value, headers: headers)
                if case .error(let error) = evaluator.evaluate(record) { _ = error.description }
            }
        }
        _ = evaluator.missingFields
    }
}
