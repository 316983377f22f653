import Authorization
import BrokerCore
import KafkaMessages
import Metadata
import Runtime

/// Impersonate, version 0: Martlet's own API by which a broker's connection becomes that of a user of its HTTP API.
///
/// The right of brokers is not enough, as it would lead to all others: the user has to be signed with the cluster's key.
enum ImpersonateHandler {
    static func handle(_ context: RequestContext, _ console: ConsoleManager) throws {
        guard context.may(.clusterAction, .cluster) else { return context.session.close("only brokers act for users") }
        let token = try context.decode(ImpersonateRequest.self, maximumBytes: 64 << 10).token
        guard let signed = console.signer?.verify(token, for: .impersonation, nowMs: context.shard.loop.wallClockMs),
            let claims = UserClaims(encoded: signed.content), let peer = claims.peer
        else { return context.session.close("the token of a user is not valid") }
        context.impersonate(claims.login, at: peer)
        var response = ImpersonateResponse()
        response.isAccepted = true
        context.respond(response)
    }
}
