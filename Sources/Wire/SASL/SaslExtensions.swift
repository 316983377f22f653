import MartletTextFormats

/// Names and values that a client sends with its OAuth token (KIP-342), such as Confluent Cloud's `logicalCluster`.
public struct SaslExtensions: Equatable, Sendable {
    public static let none = SaslExtensions()

    private static let optionPrefix = "extension_"

    private var values: [String: String] = [:]

    private init() {}

    /// - Throws: if a name or a value has no place in the message of RFC 7628, section 3.1.
    public init(_ values: [String: String]) throws(SaslError) {
        for (name, value) in values {
            guard !name.isEmpty, name != "auth", name.allSatisfy({ $0.isASCII && $0.isLetter }) else {
                throw SaslError("the name of an extension of OAUTHBEARER consists of letters, and is not auth")
            }
            guard !value.isEmpty, value.utf8.allSatisfy({ (32...126).contains($0) || "\t\r\n".utf8.contains($0) })
            else {
                throw SaslError("the extension \(name) of OAUTHBEARER needs a value of printable ASCII characters")
            }
        }
        self.values = values
    }

    /// Takes Java's options `extension_NAME`, and librdkafka's list `NAME=VALUE,NAME=VALUE`.
    ///
    /// - Parameter list: the value of `sasl.oauthbearer.extensions`.
    /// - Throws: if an item of the list, a name or a value is not valid.
    public init(options: [String: String], list: String?) throws(SaslError) {
        var values: [String: String] = [:]
        for (option, value) in options where option.hasPrefix(Self.optionPrefix) {
            values[String(option.dropFirst(Self.optionPrefix.count))] = value
        }
        for item in Self.items(of: list ?? "") {
            guard let separator = item.firstIndex(of: "=") else {
                throw SaslError("sasl.oauthbearer.extensions has to be NAME=VALUE,NAME=VALUE")
            }
            values[String(item[..<separator])] = String(item[separator...].dropFirst())
        }
        try self.init(values)
    }

    /// The part of the client's first message that follows the token.
    var text: String { values.sorted(by: <).map { "\($0)=\($1)\u{1}" }.joined() }

    /// Splits at each comma that follows no backslash, and drops the spaces around each item.
    private static func items(of list: String) -> [String] {
        var items = [""]
        var isEscaped = false
        for character in list {
            if !isEscaped, character == "," {
                items.append("")
            } else if isEscaped || character != "\\" {
                items[items.count - 1].append(character)
            }
            isEscaped = !isEscaped && character == "\\"
        }
        return items.map(\.trimmed).filter { !$0.isEmpty }
    }
}
