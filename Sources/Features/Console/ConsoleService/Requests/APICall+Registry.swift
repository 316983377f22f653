import MartletBrokerCore
import MartletHTTPServer
import MartletRegistryProtocol
import MartletRegistryService
import MartletRuntime
import MartletSchemaClient
import MartletSchemaRegistry
import MartletTextFormats

extension APICall {
    /// Responds with the JSON that `work` makes, or with its error.
    ///
    /// `work` runs on the registry's threads, so that a costly schema delays no stream and no taking of jobs. Its time
    /// counts against the user's request quota.
    func respondFromRegistryThread(_ work: @escaping @Sendable (RegistryClient) throws -> JSON) {
        let finished = expecting { [self] json in respond(HTTPResponse(json)) }
        worker.manager { [caller] service in
            service.runOnRegistryThread(for: caller, completion: finished) { try work(caller.availableSchemas()) }
        }
    }

    /// Has the registry make a change in the user's name, as if the request had come to the registry's own API.
    ///
    /// - Parameter completion: gets the body of the registry's response. A refusal becomes the call's response instead.
    func apply(_ change: RegistryChange, completion: @escaping (JSON) throws -> Void) throws {
        let request = RegistryRequest(
            method: change.method, segments: change.path, query: [], body: change.body?.serialized ?? [])
        let operation = try RegistryOperation(request)
        let finished = expecting(completion)
        worker.manager { [caller] service in
            service.serve(operation, for: caller) { response in
                let outcome = Result {
                    try RegistryClient.successfulBody(status: Int(response.status), json: JSON(response.body))
                }
                finished(outcome.mapError { Problem($0) })
            }
        }
    }

    /// Returns a completion that another thread may call once. Any error becomes the response.
    private func expecting(_ body: @escaping (JSON) throws -> Void) -> @Sendable (Result<JSON, Problem>) -> Void {
        worker.loop.expect { [self] (outcome: Result<JSON, Problem>) in
            guard !hasEnded else { return }
            do { try body(outcome.get()) } catch { fail(error) }
        }
    }
}
