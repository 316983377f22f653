import MartletTextFormats

/// The properties of a client, a line reader or a formatter. Reading one removes it, so that those which remain have no effect.
package struct ToolProperties {
    package var remaining: [String: String]
    /// The keys for which `takeSwitch` has found neither `true` nor `false`.
    package private(set) var unclearSwitches: [String] = []

    package init(_ values: [String: String]) { remaining = values }

    package mutating func take(_ key: String) -> String? { remaining.removeValue(forKey: key) }

    package mutating func takeBytes(_ key: String) -> [UInt8]? { take(key).map { Array($0.utf8) } }

    /// - Throws: if the value is neither `true` nor `false`.
    package mutating func takeBool(_ key: String) throws(ToolError) -> Bool? {
        try take(key, choices: ["true": true, "false": false])
    }

    /// A Boolean of a line reader or a formatter, for which everything but `true` means false.
    package mutating func takeSwitch(_ key: String) -> Bool? {
        guard let text = take(key)?.trimmed.lowercased() else { return nil }
        if Bool(text) == nil { unclearSwitches.append(key) }
        return text == "true"
    }

    /// - Parameter choices: by their names in lower case. The case of the value does not matter.
    /// - Throws: if the value is none of them.
    package mutating func take<Value>(_ key: String, choices: [String: Value]) throws(ToolError) -> Value? {
        guard let text = take(key) else { return nil }
        guard let value = choices[text.lowercased().filter { !$0.isWhitespace }] else {
            let names = choices.keys.sorted().joined(separator: ", ")
            throw ToolError("Invalid value \(text) for configuration \(key): it must be one of \(names)")
        }
        return value
    }

    /// - Throws: if the value is not a whole number from `minimum` to the largest of its type.
    package mutating func takeInteger<Number: FixedWidthInteger>(_ key: String, as _: Number.Type, minimum: Number)
        throws(ToolError) -> Number?
    {
        guard let text = take(key) else { return nil }
        guard let number = Number(text), number >= minimum else {
            throw ToolError(
                "Invalid value \(text) for configuration \(key): it must be from \(minimum) to \(Number.max)")
        }
        return number
    }
}
