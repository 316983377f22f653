/// The properties of a client, a line reader or a formatter. Reading one removes it, so that those which remain have no effect.
package struct ToolProperties {
    package var remaining: [String: String]

    package init(_ values: [String: String]) { remaining = values }

    package mutating func take(_ key: String) -> String? { remaining.removeValue(forKey: key) }

    package mutating func takeBytes(_ key: String) -> [UInt8]? { take(key).map { Array($0.utf8) } }

    /// - Throws: if the value is neither `true` nor `false`.
    package mutating func takeBool(_ key: String) throws(ToolError) -> Bool? {
        try take(key, choices: ["true": true, "false": false])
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

    /// - Throws: if the value is not a whole number from `minimum` to the largest of 32 bits.
    package mutating func takeInteger(_ key: String, minimum: Int32) throws(ToolError) -> Int32? {
        guard let text = take(key) else { return nil }
        guard let number = Int32(text), number >= minimum else {
            throw ToolError(
                "Invalid value \(text) for configuration \(key): it must be from \(minimum) to \(Int32.max)")
        }
        return number
    }
}
