import MartletAdminCore
import MartletBrokerCore
import MartletConfiguration
import MartletHTTPServer
import MartletMetadata
import MartletOpenIDConnect
import MartletRuntime
import MartletTextFormats

/// The HTTP side of single sign-on.
///
/// The provider sends the browser back to the console's static page, whose script posts the callback. So these requests
/// are same-origin like all others, and their cookies can be `SameSite=Strict`. The broker never redirects.
extension ConsoleAPIService {
    func receive(_ request: SingleSignOnRequest, responder: HTTPResponder) {
        do {
            let authenticator = try currentAuthenticator()
            let singleSignOn = authenticator.singleSignOn
            if request.step == .describe {
                let url = singleSignOn?.settings.redirectURL
                responder.respond(HTTPResponse(JSON(members: ["consoleUrl": .nullable(url)])))
                return
            }
            guard let singleSignOn else { throw Problem(.conflict, detail: "this broker has no single sign-on") }
            try authenticator.policy.checkConfidentiality(request.http)
            if let callback = request.callback {
                finish(request, callback: callback, with: singleSignOn, responder: responder)
            } else {
                begin(request, with: singleSignOn, responder: responder)
            }
        } catch {
            responder.respond(Problem(error).response)
        }
    }

    private func begin(_ request: SingleSignOnRequest, with singleSignOn: SingleSignOn, responder: HTTPResponder) {
        let cookie = SessionCookie(.pendingLogin, of: request.http, clusterID: shard.view.clusterID)
        singleSignOn.begin(from: request.peer) { outcome in
            switch outcome {
            case .failure(let problem): responder.respond(problem.response)
            case .success(let begun):
                var response = HTTPResponse(JSON(members: ["authorizationUrl": .string(begun.url)]))
                cookie.set(begun.login.text, in: &response)
                responder.respond(response)
            }
        }
    }

    private func finish(
        _ request: SingleSignOnRequest, callback: AuthorizationResponse, with singleSignOn: SingleSignOn,
        responder: HTTPResponder
    ) {
        let cookie = SessionCookie(.pendingLogin, of: request.http, clusterID: shard.view.clusterID)
        singleSignOn.finish(callback, cookie: cookie.token, from: request.peer) { [self] outcome in
            switch outcome {
            // The cookie stays, so that a forged callback cannot end the login that the user has begun.
            case .failure(let problem): responder.respond(problem.response)
            case .success(let identity):
                prepareKeys(opensSession: true) { [self] in
                    var response = openSession(of: identity, for: request.http)
                    cookie.set(nil, in: &response)
                    responder.respond(response)
                }
            }
        }
    }

    private func openSession(of identity: HTTPAuthenticator.Accepted, for request: HTTPRequest) -> HTTPResponse {
        do throws(Problem) {
            guard let signer else { throw Problem.metadataUnavailable }
            let key = try currentAuthenticator().sessionKeys.key
            let session = try SessionEndpoints.issueToken(
                for: identity, signer: signer, key: key, now: shard.loop.wallTime)
            var response = HTTPResponse.noContent
            SessionCookie(of: request, clusterID: shard.view.clusterID).set(session.token, in: &response)
            return response
        } catch {
            return error.response
        }
    }
}
