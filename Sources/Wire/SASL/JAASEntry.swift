/// The value of `sasl.jaas.config`: `MODULE FLAG NAME="VALUE" …;`. The module is only a name; nothing is loaded.
public struct JAASEntry: Equatable, Sendable {
    /// Java's module for Kerberos.
    public static let kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"

    public let loginModule: String
    public private(set) var options: [String: String] = [:]

    public init(loginModule: String, options: [String: String]) {
        self.loginModule = loginModule
        self.options = options
    }

    /// Reads exactly one entry. Errors do not quote the text.
    ///
    /// - Throws: if the text is malformed.
    public init(_ text: String) throws(SaslError) {
        var reader = JAASReader(rest: ArraySlice(text.utf8))
        try self.init(&reader)
        reader.skipSpace()
        guard reader.rest.isEmpty else { throw SaslError("only one login module is allowed") }
    }

    /// Reads a JAAS file, `SECTION { ENTRY … }; …`. Returns the entries of each section.
    ///
    /// - Throws: if the text is malformed.
    public static func sections(ofFile text: String) throws(SaslError) -> [String: [JAASEntry]] {
        var reader = JAASReader(rest: ArraySlice(text.utf8))
        var sections: [String: [JAASEntry]] = [:]
        while let name = reader.value(endedBy: "{") {
            guard reader.consume("{") else { throw SaslError("a brace must follow the name of a section") }
            while !reader.consume("}") { sections[name, default: []].append(try JAASEntry(&reader)) }
            _ = reader.consume(";")
        }
        guard reader.rest.isEmpty else { throw SaslError("a section must begin with its name") }
        return sections
    }

    /// Checks an entry of a broker. Any other module might decide who may log in, and no Java class is loaded.
    ///
    /// - Throws: unless the module is one of Kafka's own, or Java's for Kerberos.
    public func requireServedModule() throws(SaslError) {
        guard loginModule.hasPrefix("org.apache.kafka.common.security.") || loginModule == Self.kerberosModule else {
            throw SaslError(
                "only Kafka's own login modules and Krb5LoginModule are served, and no other would be asked")
        }
    }

    /// The entry as a value of `sasl.jaas.config`, in which nothing looks like a placeholder.
    public var text: String {
        func quoted(_ text: String) -> String {
            let escapes: [Unicode.Scalar: String] = ["\"": #"\""#, "\\": #"\\"#, "$": #"\044"#]
            return "\"\(text.unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\""
        }
        return "\(loginModule) required\(options.sorted(by: <).map { " \(quoted($0))=\(quoted($1))" }.joined());"
    }

    private init(_ reader: inout JAASReader) throws(SaslError) {
        guard let module = reader.value(), let flag = reader.value(),
            ["required", "requisite", "sufficient", "optional"].contains(flag.lowercased())
        else { throw SaslError("it must begin with a login module and the word required") }
        loginModule = module
        while !reader.consume(";") {
            guard let name = reader.value() else { throw SaslError("a semicolon must follow the options") }
            guard reader.consume("="), let value = reader.value() else {
                throw SaslError("option \(options.count + 1) is not NAME=\"VALUE\"")
            }
            options[name] = value
        }
    }
}

/// Reads words, quoted strings and comments as Java's `StreamTokenizer` does.
private struct JAASReader {
    private static let escapes = Dictionary(uniqueKeysWithValues: zip("abtnvfr".utf8, UInt8(7)...13))

    var rest: ArraySlice<UInt8>

    mutating func skipSpace() {
        while true {
            rest = rest.drop { $0 <= 32 }
            guard let comment = rest.after("//") ?? rest.after("/*") else { return }
            let end = rest.starts(with: "//".utf8) ? "\n" : "*/"
            rest = comment.firstRange(of: Array(end.utf8)).map { comment[$0.upperBound...] } ?? []
        }
    }

    mutating func consume(_ mark: String) -> Bool {
        skipSpace()
        guard let after = rest.after(mark) else { return false }
        rest = after
        return true
    }

    mutating func value(endedBy marks: String = "") -> String? {
        if consume("\"") { return quoted(until: UInt8(ascii: "\"")) }
        if consume("'") { return quoted(until: UInt8(ascii: "'")) }
        let word = rest.prefix { $0 > 32 && !"=;\"'/".utf8.contains($0) && !marks.utf8.contains($0) }
        rest = rest.dropFirst(word.count)
        return word.isEmpty ? nil : word.text
    }

    private mutating func quoted(until quote: UInt8) -> String? {
        var bytes: ArraySlice<UInt8> = []
        while let byte = rest.popFirst() {
            if byte == quote { return bytes.text }
            bytes += byte == UInt8(ascii: "\\") ? escaped() : [byte]
        }
        return nil
    }

    private mutating func escaped() -> [UInt8] {
        let digits = rest.prefix(3).prefix(while: "01234567".utf8.contains)
        for octal in [digits, digits.prefix(2)] {
            guard let code = UInt8(octal.text, radix: 8) else { continue }
            rest = rest.dropFirst(octal.count)
            return Array(Unicode.Scalar(code).utf8)
        }
        return rest.popFirst().map { [Self.escapes[$0] ?? $0] } ?? []
    }
}
