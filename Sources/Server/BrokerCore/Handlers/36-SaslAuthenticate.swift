import MartletKafkaMessages
import MartletKafkaProtocol

/// SaslAuthenticate, versions 0 to 2. Version 1 added the lifetime of the session; 2 flexible encoding.
enum SaslAuthenticateHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(SaslAuthenticateRequest.self)
        let isHandled =
            context.authenticator()?.authenticate(body.authBytes, reply: context.reply, session: context.session)
            ?? false
        guard !isHandled else { return }
        let message = "SaslAuthenticate request received after successful authentication"
        context.respond(SaslAuthenticateResponse(errorCode: .illegalSaslState, errorMessage: message))
    }
}
