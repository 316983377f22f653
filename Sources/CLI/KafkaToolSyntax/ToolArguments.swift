/// A command line, read as Kafka's tools read it with the library JOpt Simple.
///
/// Martlet's own parser does not fit: here one dash is as good as two, a value may begin with a dash or be optional, and the
/// order of different options can matter.
package struct ToolArguments {
    /// An option on the command line.
    package struct Given {
        /// The option's own name, also if an alias was typed.
        package let name: String
        /// Empty for a flag.
        package let value: String
    }

    /// In the order of the command line.
    package private(set) var given: [Given] = []
    /// The words that are neither an option nor its value.
    package private(set) var operands: [String] = []
    private let options: [ToolOption]

    /// - Throws: if an option is unknown or not supported, lacks its value, or is repeated though it takes one value.
    package init(_ words: [String], options: [ToolOption]) throws(ToolError) {
        self.options = options
        var rest = words[...]
        while let word = rest.popFirst() {
            if word == "--" {
                operands += rest
                return
            }
            if Self.isOption(word) { try readOption(word, from: &rest) } else { operands.append(word) }
        }
    }

    package func has(_ name: String) -> Bool { !values(name).isEmpty }

    package func value(_ name: String) -> String? { values(name).first }

    package func values(_ name: String) -> [String] {
        precondition(options.contains { $0.name == name }, "a tool asks only for its own options")
        return given.filter { $0.name == name }.map(\.value)
    }

    /// - Throws: if the option is missing.
    package func required(_ name: String) throws(ToolError) -> String {
        guard let value = value(name) else { throw ToolError("Missing required argument \"[\(name)]\"") }
        return value
    }

    /// - Throws: if the option's value is not a whole number of this type.
    package func integer<Number: FixedWidthInteger>(_ name: String, as _: Number.Type) throws(ToolError) -> Number? {
        guard let text = value(name) else { return nil }
        guard let number = Number(text) else { throw ToolError("Cannot parse argument '\(text)' of option \(name)") }
        return number
    }

    /// Returns the one of these options that is given.
    ///
    /// - Throws: if there are none or several.
    package func exactlyOne(of names: [String]) throws(ToolError) -> String {
        let found = names.filter(has)
        guard let name = found.first, found.count == 1 else {
            throw ToolError("Command must include exactly one of \(names.map { "--\($0)" }.joined(separator: ", "))")
        }
        return name
    }

    /// - Throws: if the option is given together with one of the others.
    package func check(_ name: String, excludes others: [String]) throws(ToolError) {
        guard has(name), let other = others.first(where: has) else { return }
        throw ToolError("Option --\(name) can't be used with option --\(other)")
    }

    /// - Throws: if the option is given without one of the others.
    package func check(_ name: String, needs others: [String]) throws(ToolError) {
        guard has(name), let missing = others.first(where: { !has($0) }) else { return }
        throw ToolError("Option --\(name) needs option --\(missing)")
    }

    private static func isOption(_ word: String) -> Bool { word.hasPrefix("-") && word != "-" }

    private mutating func readOption(_ word: String, from rest: inout ArraySlice<String>) throws(ToolError) {
        let (typed, attached) = String(word.dropFirst(word.hasPrefix("--") ? 2 : 1)).splitAtEqualsSign()
        guard let option = options.first(where: { $0.name == typed || $0.aliases.contains(typed) }) else {
            throw ToolError("\(typed) is not a recognized option in Martlet's image; --help lists the options")
        }
        let value: String
        switch option.kind {
        case .unsupported: throw ToolError("--\(typed) is not supported in Martlet's image. \(option.help)")
        case .flag:
            // Kafka's tools ignore the value of a flag, so they would carry out `--execute=false`.
            guard attached == nil || attached == "true" else { throw ToolError("Option \(typed) takes no argument") }
            value = ""
        case .optionalValue:
            let isValueNext = rest.first.map { !Self.isOption($0) } ?? false
            value = attached ?? (isValueNext ? rest.removeFirst() : "")
        case .value, .values:
            guard attached != nil || !rest.isEmpty else { throw ToolError("Option \(typed) requires an argument") }
            value = attached ?? rest.removeFirst()
        }
        if option.kind == .value || option.kind == .optionalValue, has(option.name) {
            throw ToolError("Found multiple arguments for option \(option.name), which takes only one")
        }
        given.append(Given(name: option.name, value: value))
    }
}

extension String {
    /// The text before the first `=`, and the text after it, which is nil if there is no `=`.
    package func splitAtEqualsSign() -> (key: String, value: String?) {
        guard let sign = unicodeScalars.firstIndex(of: "=") else { return (self, nil) }
        return (String(unicodeScalars[..<sign]), String(unicodeScalars[sign...].dropFirst()))
    }
}
