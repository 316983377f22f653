import MartletAuthorization
import MartletBytes
import MartletCollections
import MartletMetadata
import MartletTextFormats

/// The sender of a request, kept for work that goes on after it. It has all that ACLs and quotas are looked up by.
public struct ActingUser: Equatable, Sendable {
    public let requester: Requester
    public let clientID: Name
    /// Whether the user had SCRAM credentials. Users of certificates, Kerberos and OAuth exist without any.
    private let hadCredentials: Bool

    /// - Parameter accounts: those at the time of the request.
    public init(_ requester: Requester, clientID: Name, accounts: Accounts) {
        self.requester = requester
        self.clientID = clientID
        hadCredentials = accounts.users[requester.principal.name] != nil
    }

    public var principal: Principal { requester.principal }

    /// Whether the user has been deleted since the request. The user's ACLs may still exist.
    public func isDeleted(from accounts: Accounts) -> Bool { hadCredentials && accounts.users[principal.name] == nil }

    /// The text that the metadata has.
    var stored: String {
        let principals = [principal] + requester.groups
        return JSON(members: [
            "principals": .array(principals.map { .string($0.description) }),
            "hosts": .array(requester.hosts.map { .string($0.text) }),
            "clientId": .string(clientID.text),
            "hadCredentials": .bool(hadCredentials),
        ]).description
    }

    init?(stored: String) {
        guard let json = try? JSON(Array(stored.utf8)), let names = json["principals"]?.elements,
            let hosts = json["hosts"]?.elements?.compactMap(\.stringValue),
            let clientID = json["clientId"]?.stringValue, let hadCredentials = json["hadCredentials"]?.boolValue
        else { return nil }
        let principals = names.compactMap(\.stringValue).compactMap { Principal($0) }
        // No group may be dropped: an ACL may deny something to it.
        guard let user = principals.first, principals.count == names.count else { return nil }
        requester = Requester(user, groups: Array(principals.dropFirst()), hosts: hosts.map { Name($0) })
        self.clientID = Name(clientID)
        self.hadCredentials = hadCredentials
    }
}
