import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// RenewDelegationToken, versions 1 and 2. Version 2 added flexible encoding.
enum RenewDelegationTokenHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(RenewDelegationTokenRequest.self)
        guard context.session.identity.login.mayManageTokens else {
            return context.respond(RenewDelegationTokenResponse(.delegationTokenRequestNotAllowed, expiryMs: -1))
        }
        let principal = context.principal
        let now = context.shard.loop.systemTime
        context.decide { controller, _ in controller.renewDelegationToken(body, by: principal, now: now) }
    }
}
