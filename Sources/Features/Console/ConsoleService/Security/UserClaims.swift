import Admin
import BrokerCore
import Metadata
import Runtime
import TextFormats

/// The content of a token that stands for a user.
struct UserClaims {
    let login: Login
    /// In a session after a login by password: the sealed fingerprint of the password.
    var password: String?
    /// For an impersonation.
    var peer: SocketAddress?

    var encoded: [UInt8] {
        JSON(members: [
            "principals": .strings(([login.principal] + login.groups).map(\.description)),
            "password": password.map(JSON.string),
            "host": peer.map { .string($0.hostText) }, "port": peer.map { .integer($0.port) },
        ]).serialized
    }
}

extension UserClaims {
    init?(encoded: [UInt8]) {
        guard let json = try? JSON(encoded), let names = json["principals"]?.elements else { return nil }
        let principals = names.compactMap { $0.stringValue.flatMap { Principal($0) } }
        guard let user = principals.first, principals.count == names.count else { return nil }
        login = Login(user, groups: Array(principals.dropFirst()), mechanism: nil)
        password = json["password"]?.stringValue
        peer = json["host"]?.stringValue.flatMap {
            SocketAddress($0, port: UInt16(clamping: json["port"]?.integerValue ?? 0))
        }
    }
}
