import MartletTextFormats

/// The short form of a filter: `FIELD=VALUE`, as in `user.id=7` and `items[0].sku=A7`.
///
/// The value needs no quotes. It equals a string with that content, and the number, `true`, `false` or `null` that it spells.
///
/// It is a class, because an evaluation passes it on for each record, and a struct's arrays would each be retained.
package final class FieldCondition: CustomStringConvertible {
    /// The condition as it was written.
    package let description: String
    let path: DottedPath
    /// The value as the content of a string.
    let text: Needle
    /// The number, Boolean or null that the value spells; nil if it spells none.
    let literal: Value?
    /// The last name of the path, which a text with the field has to contain.
    private let lastName: Needle
    private let isNumber: Bool
    private let isInteger: Bool

    /// Returns nil unless the text has a well-formed path and `=`. The syntax of other languages, as in `a != 1`, `a==1`,
    /// `$.a=1` and `a[*]=1`, would find nothing.
    package init?(_ condition: String) {
        let parts = condition.utf8.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let last = parts[0].last else { return nil }
        let hasOtherOperator = " !<>~".utf8.contains(last) || parts[1].first == UInt8(ascii: "=")
        let isJSONPath = condition.hasPrefix("$.") || condition.hasPrefix("$[")
        guard !hasOtherOperator, !isJSONPath, let path = DottedPath(Array(parts[0])) else { return nil }
        description = condition
        self.path = path
        lastName = Needle(bytes: path.lastName)
        text = Needle(bytes: Array(parts[1]))
        literal = Self.literal(spelledBy: text.bytes)
        isNumber = literal?.kind == .number
        isInteger = !text.bytes.contains(where: ".eE".utf8.contains)
    }

    private static func literal(spelledBy text: [UInt8]) -> Value? {
        switch try? JSON(text) {
        case .null?: .null
        case .bool(let flag)?: .bool(flag)
        case .number(let digits)?: Array(digits.utf8).withUnsafeBytes { Value(number: $0) }
        default: nil
        }
    }

    /// False if a JSON text cannot meet the condition. That is much faster than reading its fields.
    ///
    /// Escapes can hide a string. The number 1200 can be written as `1.2e3`, and 2.0 as `2`.
    func mayBeMet(by json: UnsafeRawBufferPointer) -> Bool {
        text.occurs(in: json) || json.hasBackslash || isNumber && (!isInteger || json.mayHaveExponent)
    }

    /// False if a JSON text cannot have the field. That is much faster than reading its fields.
    func mayBePresent(in json: UnsafeRawBufferPointer) -> Bool {
        lastName.occurs(in: json) || json.hasBackslash
    }
}
