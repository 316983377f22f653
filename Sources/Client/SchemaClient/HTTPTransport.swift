import HTTPClient
import Runtime
import TextFormats

/// Sends the requests of a `RegistryClient` by HTTP, and waits for each response.
struct HTTPTransport {
    let url: String
    let timeout: Interval
    let access: RegistryAccess

    func send(_ method: String, _ path: [String], _ query: [String: String], _ body: JSON?) throws -> (
        status: Int, json: JSON
    ) {
        let parameters = query.map { "\($0.key)=\($0.value.percentEncoded)" }.sorted().joined(separator: "&")
        let target = path.map(\.percentEncoded).joined(separator: "/") + (query.isEmpty ? "" : "?" + parameters)
        var request = HTTPClientRequest(
            url: url + (url.hasSuffix("/") ? "" : "/") + target, body: body?.serialized, timeout: timeout)
        (request.method, request.connectTimeout) = (method, timeout)
        request.headers = [("Content-Type", "application/vnd.schemaregistry.v1+json")]
        try access.prepare(&request)
        let response = try exchange(request)
        guard let json = try? JSON(response.body) else {
            throw SchemaFailure(
                "\(place) responds with status \(response.status) and no JSON: is it a schema registry?")
        }
        return (Int(response.status), json)
    }

    /// The address without a password that it may contain.
    private var place: Substring { url.split(separator: "@").last ?? "" }

    private func exchange(_ request: HTTPClientRequest) throws -> HTTPClientResponse {
        var outcome: Result<HTTPClientResponse, HTTPClientError>?
        try EventLoop.run(name: "registry") { eventLoop in
            do throws(HTTPClientError) {
                let client = try HTTPClient(on: eventLoop)
                eventLoop.onEnd(client.close)
                _ = client.send(request) {
                    outcome = $0
                    eventLoop.stop()
                }
            } catch {
                outcome = .failure(error)
                eventLoop.stop()
            }
        }
        switch outcome {
        case .success(let response): return response
        case .failure(let error): throw SchemaFailure("the schema registry at \(place) does not respond: \(error)")
        case nil: preconditionFailure("the loop is stopped by the outcome")
        }
    }
}
