import MartletAuthorization
import MartletBytes
import MartletMetadata
import MartletQuotas
import MartletRuntime

/// The authenticated identity of a connection's peer, and how it authenticated.
package final class Login: Sendable {
    package let principal: Principal
    /// The principals `Group:NAME` that an OAuth token gives beside the user.
    package let groups: [Principal]
    /// The SASL mechanism, or "SSL" for a certificate; nil if nothing was proved.
    package let mechanism: String?
    package let isByDelegationToken: Bool
    /// The principal as budgets know it.
    package let stateOwner: StateOwner

    package static let anonymous = Login(.anonymous, mechanism: nil)

    package init(
        _ principal: Principal, groups: [Principal] = [], mechanism: String?, isByDelegationToken: Bool = false
    ) {
        self.principal = principal
        self.groups = groups
        self.mechanism = mechanism
        self.isByDelegationToken = isByDelegationToken
        stateOwner = StateOwner(principal)
    }

    package func requester(at peer: SocketAddress) -> Requester {
        Requester(principal, groups: groups, hosts: peer.hostSpellings.map { Name($0) })
    }
}
