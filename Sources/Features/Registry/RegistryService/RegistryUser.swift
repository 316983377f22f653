import MartletAuthorization
import MartletBrokerCore
import MartletRuntime
import MartletSchemaRegistry

/// Somebody who has logged in at the registry's API or at the console.
package struct RegistryUser: Sendable {
    let requester: Requester
    let client: AuditedClient

    package init(requester: Requester, client: AuditedClient) {
        self.requester = requester
        self.client = client
    }
}

extension RegistryServer {
    /// Serves a request with a user's permissions, and audits its refusals and its change.
    func serve(
        _ operation: RegistryOperation, as user: RegistryUser, access: AccessManager,
        post: @escaping RegistryAuthenticator.Post, charge: @escaping Charge = { _ in },
        completion: @escaping (RegistryResponse) -> Void
    ) {
        var operation = operation
        operation.permissions = CallerPermissions(user.requester, user.client, access, post: post)
        let changed = { [audit = access.audit] (change: String, isConfirmed: Bool) in
            guard audit.isComplete else { return }
            audit.write([.changed(change, request: "registry", [], isConfirmed: isConfirmed)], by: user.client)
        }
        serve(operation, changed: changed, charge: charge, completion: completion)
    }
}
