import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// ExpireDelegationToken, versions 1 and 2. Version 2 added flexible encoding.
enum ExpireDelegationTokenHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(ExpireDelegationTokenRequest.self)
        guard context.session.identity.login.mayManageTokens else {
            return context.respond(ExpireDelegationTokenResponse(.delegationTokenRequestNotAllowed, expiryMs: -1))
        }
        let principal = context.principal
        let now = context.shard.loop.systemTime
        context.decide { controller, _ in controller.expireDelegationToken(body, by: principal, now: now) }
    }
}
