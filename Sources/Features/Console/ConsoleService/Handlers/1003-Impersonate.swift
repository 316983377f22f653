import MartletAuthorization
import MartletBrokerCore
import MartletKafkaMessages
import MartletMetadata
import MartletRuntime

/// Impersonate, version 0: Martlet's own API by which a broker's connection becomes that of a user of its HTTP API.
///
/// CLUSTER_ACTION is not enough: whoever has only that permission could name a super user, and so gain all others. The
/// user also has to be signed with the cluster's key.
///
/// A refusal closes the connection, so that no request that follows is served with the broker's permissions.
enum ImpersonateHandler {
    static func handle(_ context: RequestContext, console: ConsoleAPIService) throws {
        guard context.may(.clusterAction, on: .cluster) else {
            context.session.close("only brokers act for users")
            return
        }
        let token = try context.decode(ImpersonateRequest.self, maximumBytes: 64 << 10).token
        // By a clock that has jumped ahead, the tokens of all other brokers would have expired.
        guard let signed = console.signer?.verify(token, for: .impersonation, now: context.shard.loop.expiryTime),
            let claims = UserClaims(encoded: signed.content), let peer = claims.peer
        else {
            context.session.close("the token of a user is not valid")
            return
        }
        context.impersonate(claims.login, at: peer)
        context.respond(ImpersonateResponse(isAccepted: true))
    }
}
