/// Why an expression has no result for a record. Its description quotes nothing of the record.
package enum EvaluationError: Error, Equatable, CustomStringConvertible {
    /// The type of an operand.
    package enum Kind: String {
        case boolean = "a Boolean"
        case number = "a number"
        case string = "a string"
        case array = "an array"
        case object = "an object"
    }

    /// What the expression does with an operand.
    package enum Operation: Equatable {
        case logic
        case selection
        case membership
        case matching
        case comparison(Comparison)
        case arithmetic(Arithmetic)
        case conversion(Conversion)
        case test(StringTest)
        case quantifier(Quantifier)
    }

    /// The second kind is nil for an operation with one operand.
    case wrongType(Operation, Kind, Kind?)
    case invalidArgument(Conversion)
    case invalidIndex
    case notTime
    case notJSON
    case malformedJSON
    /// The expression needs a `FilterInput.Part.undecodable`.
    case undecodable
    case binaryNumber
    case noTimestamp
    case divisionByZero
    case overflow
    case inexactQuotient
    /// The evaluation has reached its limit of work.
    case tooCostly

    package var description: String {
        switch self {
        case .wrongType(let operation, let first, let second): operation.refusal(of: first, and: second)
        case .invalidArgument(.timestamp):
            "timestamp() needs a time like 2026-11-25T20:45:56Z, or seconds; milliseconds need no conversion"
        case .invalidArgument(.duration): "duration() needs a string like 90s"
        case .invalidArgument(let conversion): "\(conversion.rawValue)() got a string that is not a number"
        case .invalidIndex: "an array has no fields, and its indexes begin at 0; exists() looks at all its elements"
        case .notTime: "a string is neither a time like 2026-11-25T20:45:56Z nor a duration like 90s"
        case .notJSON: "the key or value has no fields, since it is not a JSON object or array"
        case .malformedJSON: "the key or value is malformed JSON"
        case .undecodable: "the key or value cannot be decoded"
        case .binaryNumber: "a binary key or value is compared with a number; name its format"
        case .noTimestamp: "the record has no timestamp"
        case .divisionByZero: "a number is divided by zero"
        case .overflow: "a number is too large"
        case .inexactQuotient: "a quotient is too large to keep its fraction; (a - a % b) / b is exact"
        case .tooCostly: "the filter takes too much work; simplify it, or use a command, which has no such limit"
        }
    }
}

extension EvaluationError.Operation {
    fileprivate func refusal(of first: EvaluationError.Kind, and second: EvaluationError.Kind?) -> String {
        let operands = [first, second].compactMap { $0?.rawValue }.joined(separator: " and ")
        return switch self {
        case .logic: "\(operands) is not a condition"
        case .selection where first == .array || first == .object: "a name or an index must be a string or a number"
        case .selection: "\(first.rawValue) has no fields or elements"
        case .membership: "'in' does not apply to \(operands)"
        case .matching: "matches() does not apply to \(operands)"
        case .comparison(let comparison): "'\(comparison.rawValue)' does not apply to \(operands)"
        case .arithmetic(let arithmetic): "'\(arithmetic.rawValue)' does not apply to \(operands)"
        case .conversion(let conversion): "\(conversion.rawValue)() does not apply to \(operands)"
        case .test(let test): "\(test.rawValue)() does not apply to \(operands)"
        case .quantifier(let quantifier): "\(quantifier.rawValue)() does not apply to \(operands)"
        }
    }
}

typealias Operation = EvaluationError.Operation
