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
        let auditor = ChangeAuditor(logger: access.audit, client: user.client, request: "registry")
        serve(operation, auditor: auditor, charge: charge, completion: completion)
    }
}
