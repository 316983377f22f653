import MartletHTTPClient
import MartletKafkaConnections
import MartletRuntime
import MartletSASL
import MartletSchemaClient

extension RegistryClient {
    /// Makes a client that sends its requests by HTTP, and blocks the calling thread until each response has come.
    init(url: String, timeout: Interval, access: RegistryAccess, isBroker: (String) -> Bool) {
        let http = HTTPTransport(url: url, timeout: timeout, access: access, isBroker: isBroker)
        self.init { method, path, query, body in
            let request = access.prepared(http.request(method, path, query, body), try access.credentials())
            let outcome: Result<HTTPClientResponse, HTTPClientError> = try runEventLoop { eventLoop, finish in
                do throws(HTTPClientError) {
                    let client = try HTTPClient(on: eventLoop)
                    eventLoop.onEnd(client.close)
                    client.send(request, repeatingFor: timeout) { finish(.success($0)) }
                } catch {
                    finish(.success(.failure(error)))
                }
            }
            return try http.read(outcome)
        }
    }
}

extension RegistryAccess {
    /// May wait for a token.
    fileprivate func credentials() throws -> SaslCredentials? {
        guard let inheritedLogin else { return nil }
        let pool = try BlockingPool(name: "login", threads: 1)
        let outcome: CredentialSource.Outcome = try runEventLoop { eventLoop, finish in
            CredentialSource(inheritedLogin, on: eventLoop, pool: pool).get { finish(.success($0)) }
        }
        return try outcome.get()
    }
}
