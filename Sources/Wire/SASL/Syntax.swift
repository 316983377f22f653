import MartletTextFormats

extension UInt8 {
    static let comma = UInt8(ascii: ",")
    static let equalsSign = UInt8(ascii: "=")
}

extension ArraySlice<UInt8> {
    var text: String { String(decoding: self, as: UTF8.self) }
    var decodedBase64: [UInt8]? { Base64.decode(text) }

    func fields(separator: UInt8 = .comma) -> [Self] { split(separator: separator, omittingEmptySubsequences: false) }

    /// What follows `prefix`; nil if the bytes begin otherwise.
    func after(_ prefix: String) -> Self? { starts(with: prefix.utf8) ? dropFirst(prefix.utf8.count) : nil }
}

/// A name inside a message whose fields are separated by commas (RFC 5801, section 4).
enum SaslName {
    static func escape(_ name: String) -> String {
        name.unicodeScalars.map { $0 == "=" ? "=3D" : $0 == "," ? "=2C" : String($0) }.joined()
    }

    /// Nil if the name is empty or malformed.
    static func unescape(_ escaped: ArraySlice<UInt8>) -> String? {
        let parts = escaped.fields(separator: .equalsSign)
        var name = Array(parts.first ?? [])
        for part in parts.dropFirst() {
            guard let rest = part.after("2C") ?? part.after("3D") else { return nil }
            name.append(part.first == UInt8(ascii: "2") ? .comma : .equalsSign)
            name += rest
        }
        return name.isEmpty || name.contains(0) ? nil : String(validating: name, as: UTF8.self)
    }
}

/// The first message of SCRAM and of OAUTHBEARER (RFC 5801, section 4), without channel binding.
struct OpeningMessage {
    let header: ArraySlice<UInt8>
    let body: ArraySlice<UInt8>
    /// The user as whom the client wants to act.
    private var authorizationID: String?

    init(_ message: [UInt8]) throws(SaslError) {
        guard let rest = message[...].after("n,"), let end = rest.firstIndex(of: .comma) else { throw .malformed }
        header = message[...end]
        body = message[(end + 1)...]
        if end > rest.startIndex {
            authorizationID = rest[..<end].after("a=").flatMap(SaslName.unescape)
            if authorizationID == nil { throw .malformed }
        }
    }

    func requireActing(as user: String) throws(SaslError) {
        if let authorizationID, !authorizationID.utf8.elementsEqual(user.utf8) { throw .actsAsAnother }
    }
}

extension SaslError {
    static let malformed = SaslError("malformed SASL message")
    static let actsAsAnother = SaslError("the authorization id is not the user")
    static let ended = SaslError("the exchange has ended")
    public static let wrongPassword = SaslError("wrong password")
    public static let unknownUser = SaslError("unknown user")
}
