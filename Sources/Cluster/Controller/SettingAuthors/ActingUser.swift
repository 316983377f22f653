import MartletAuthorization
import MartletBytes
import MartletCollections
import MartletMetadata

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

    /// The user as the metadata has it.
    var stored: SettingAuthor {
        SettingAuthor(
            principal: principal, groups: requester.groups, hosts: requester.hosts, clientID: clientID,
            hadCredentials: hadCredentials)
    }

    init(stored: SettingAuthor) {
        requester = Requester(stored.principal, groups: stored.groups, hosts: stored.hosts)
        clientID = stored.clientID
        hadCredentials = stored.hadCredentials
    }
}
