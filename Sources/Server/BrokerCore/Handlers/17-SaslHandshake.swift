import MartletKafkaMessages
import MartletKafkaProtocol

/// SaslHandshake, versions 0 and 1. After version 0 the messages of the mechanism are bare frames; after 1 they are in
/// SaslAuthenticate requests.
enum SaslHandshakeHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(SaslHandshakeRequest.self)
        let isHandled =
            context.authenticator()?.handshake(
                mechanism: body.mechanism, reply: context.reply, session: context.session) ?? false
        if !isHandled { context.respond(SaslHandshakeResponse(errorCode: .illegalSaslState)) }
    }
}

extension RequestContext {
    /// The connection's authenticator. A listener without SASL has none, which is logged.
    func authenticator() -> SaslAuthenticator? {
        let authenticator = session.server as? SaslAuthenticator
        if authenticator == nil { warn(of: .sasl) }
        return authenticator
    }
}
