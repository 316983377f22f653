import MartletAdminCore
import MartletBrokerCore
import MartletMetadata
import MartletRuntime
import MartletTextFormats

/// The content of a token that stands for a user.
struct UserClaims {
    let login: Login
    /// Binds a session to the password that opened it; nil in all other tokens.
    var sealedFingerprint: String?
    /// The HTTP client's address, which ACLs and the audit use. Only a token for Impersonate has it.
    var peer: SocketAddress?
    /// The id of a session; nil in all other tokens.
    var sessionID: ConsoleSession.ID?
    /// Covers the other claims of a session, and its expiry; nil in all other tokens.
    var signature: SessionSignature?

    /// The session of a token with these claims. Earlier versions wrote no id, so only the expiry tells theirs apart.
    func session(until expiryMs: Int64) -> ConsoleSession {
        ConsoleSession(id: sessionID ?? ConsoleSession.ID(begunMs: 0, nonce: 0), expiryMs: expiryMs)
    }

    var encoded: [UInt8] {
        let principals = [login.principal] + login.groups
        return JSON(members: [
            "principals": .strings(principals.map(\.description)),
            "password": sealedFingerprint.map(JSON.string),
            "begun": sessionID.map { .integer($0.begunMs) },
            "nonce": sessionID.map { .integer($0.nonce) },
            "host": peer.map { .string($0.hostText) },
            "port": peer.map { .integer($0.port) },
            "signature": signature.map { .string($0.text) },
        ]).serialized
    }
}

extension UserClaims {
    init?(encoded: [UInt8]) {
        guard let json = try? JSON(encoded), let names = json["principals"]?.elements else { return nil }
        let principals = names.compactMap(\.stringValue).compactMap { Principal($0) }
        // No group may be dropped: an ACL may deny something to it.
        guard let user = principals.first, principals.count == names.count else { return nil }
        login = Login(user, groups: Array(principals.dropFirst()), mechanism: nil)
        sealedFingerprint = json["password"]?.stringValue
        signature = json["signature"]?.stringValue.flatMap(SessionSignature.init(text:))
        if let begunMs = json["begun"]?.integerValue, let nonce = json["nonce"]?.integerValue {
            sessionID = ConsoleSession.ID(begunMs: Int64(begunMs), nonce: Int64(nonce))
        }
        if let host = json["host"]?.stringValue {
            let port = UInt16(clamping: json["port"]?.integerValue ?? 0)
            peer = SocketAddress(host, port: port)
        }
    }
}
