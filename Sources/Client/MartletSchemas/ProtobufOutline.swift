/// The messages of a `.proto` file and the types of their fields.
///
/// It passes over all else, and checks nothing: the registry does that. `ProtobufSchemas` has a whole parser, but that would
/// make every user of this module install libprotobuf.
struct ProtobufOutline: Sendable {
    struct Field: Sendable {
        /// The full name of a message, or any other name as it is written. For a map, the type of its values.
        var type: String
        /// Nil unless it is a map.
        let keyType: String?
    }

    private typealias Tokens = ArraySlice<String>

    /// The well-known messages that hold maps.
    private static let wellKnown = """
        package google.protobuf;
        message Struct { map<string, Value> fields = 1; }
        message Value { Struct struct_value = 5; ListValue list_value = 6; }
        message ListValue { repeated Value values = 1; }
        """

    /// By the full name of the message, which begins with a dot, and the number of the field.
    private(set) var fields: [String: [UInt64: Field]] = [:]
    /// The full names of the messages that are declared in a message, in their order. The file has the empty name.
    private var nested: [String: [String]] = [:]

    init(_ text: String) {
        readFile(Self.wellKnown)
        nested = [:]
        readFile(text)
        for (message, declared) in fields {
            fields[message] = declared.mapValues { Field(type: resolve($0.type, in: message), keyType: $0.keyType) }
        }
    }

    /// The full name of the message that Confluent's message indexes lead to.
    func name(at indexes: [Int]) -> String? {
        var name = ""
        for index in indexes {
            guard let messages = nested[name], messages.indices.contains(index) else { return nil }
            name = messages[index]
        }
        return name
    }

    func canHoldMap(_ message: String) -> Bool {
        var seen: Set = [message]
        var unvisited = [message]
        while let next = unvisited.popLast() {
            for field in fields[next, default: [:]].values {
                if field.keyType != nil { return true }
                if seen.insert(field.type).inserted { unvisited.append(field.type) }
            }
        }
        return false
    }

    /// Searches from the innermost scope outwards.
    private func resolve(_ type: String, in message: String) -> String {
        if type.hasPrefix(".") { return type }
        var scope = message[...]
        while fields["\(scope).\(type)"] == nil {
            guard let dot = scope.lastIndex(of: ".") else { return type }
            scope = scope[..<dot]
        }
        return "\(scope).\(type)"
    }

    private mutating func readFile(_ text: String) {
        var tokens = Self.tokens(of: text)[...]
        let package = tokens.indices.dropLast(2).first { tokens[$0] == "package" && tokens[$0 + 2] == ";" }
        readBlock(&tokens, of: "", scope: package.map { "." + tokens[$0 + 1] } ?? "")
    }

    /// Reads the statements of a file, a message or a `oneof`, up to and with its closing brace.
    private mutating func readBlock(_ tokens: inout Tokens, of message: String, scope: String) {
        var statement: [String] = []
        while let token = tokens.popFirst(), token != "}" {
            switch token {
            case "[": Self.skip(&tokens, from: "[", to: "]")
            case ";": addField(exchange(&statement, with: []), to: message)
            case "{":
                let head = exchange(&statement, with: [])
                if head.count == 2, head[0] == "message" {
                    let name = "\(scope).\(head[1])"
                    nested[message, default: []].append(name)
                    fields[name] = [:]
                    readBlock(&tokens, of: name, scope: name)
                } else if head.first == "oneof" {
                    readBlock(&tokens, of: message, scope: scope)
                } else {
                    Self.skip(&tokens, from: "{", to: "}")
                }
            default: statement.append(token)
            }
        }
    }

    /// Takes `[LABEL] TYPE NAME = NUMBER` and `map < KEY , TYPE > NAME = NUMBER`.
    private mutating func addField(_ words: [String], to message: String) {
        guard words.count >= 4, words[0] != "option", words[words.count - 2] == "=",
            let number = Self.integer(words[words.count - 1])
        else { return }
        let isMap = words.count == 9 && words[0] == "map"
        fields[message]?[number] =
            isMap ? Field(type: words[4], keyType: words[2]) : Field(type: words[words.count - 4], keyType: nil)
    }

    private static func integer(_ word: String) -> UInt64? {
        if word.lowercased().hasPrefix("0x") { return UInt64(word.dropFirst(2), radix: 16) }
        return UInt64(word, radix: word.hasPrefix("0") ? 8 : 10)
    }

    private static func skip(_ tokens: inout Tokens, from opening: String, to closing: String) {
        var depth = 1
        while depth > 0, let token = tokens.popFirst() {
            if token == opening { depth += 1 }
            if token == closing { depth -= 1 }
        }
    }

    /// Names with their dots, numbers, and single signs. Comments are left out, and a string becomes its opening quote.
    private static func tokens(of text: String) -> [String] {
        func isInWord(_ scalar: Unicode.Scalar) -> Bool {
            scalar.properties.isAlphabetic || ("0"..."9").contains(scalar) || scalar == "_" || scalar == "."
        }
        var rest = Array(text.unicodeScalars)[...]
        var tokens: [String] = []
        while let first = rest.first {
            if rest.starts(with: ["/", "/"]) {
                rest = rest.drop { $0 != "\n" }
            } else if rest.starts(with: ["/", "*"]) {
                rest = rest.dropFirst(2)
                while !rest.isEmpty, !rest.starts(with: ["*", "/"]) { rest.removeFirst() }
                rest = rest.dropFirst(2)
            } else if isInWord(first) {
                let word = rest.prefix(while: isInWord)
                tokens.append(String(String.UnicodeScalarView(word)))
                rest = rest.dropFirst(word.count)
            } else {
                rest.removeFirst()
                if !first.properties.isWhitespace { tokens.append(String(first)) }
                guard first == "\"" || first == "'" else { continue }
                while let next = rest.popFirst(), next != first {
                    if next == "\\" { rest = rest.dropFirst() }
                }
            }
        }
        return tokens
    }
}
