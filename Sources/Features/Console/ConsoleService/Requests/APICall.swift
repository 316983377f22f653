import Admin
import HTTPServer
import KafkaClientCore
import Runtime
import TextFormats

/// A request on a worker thread. It has a client of its user to itself, until it ends.
final class APICall {
    private static let timeout = Interval.seconds(60)

    let request: APIRequest
    let caller: Caller
    let user: UserClient
    let worker: ConsoleWorker
    private let responder: HTTPResponder
    private var release: ((_ isReusable: Bool) -> Void)?
    private var timer: DeadlineToken?

    init(
        _ request: APIRequest, _ responder: HTTPResponder, _ caller: Caller, _ user: UserClient,
        _ worker: ConsoleWorker,
        release: @escaping (_ isReusable: Bool) -> Void
    ) {
        (self.request, self.responder, self.caller) = (request, responder, caller)
        (self.user, self.worker, self.release) = (user, worker, release)
    }

    var client: Client { user.client }
    var admin: AdminClient { client.admin }
    var nowMs: Int64 { worker.loop.wallClockMs }

    /// A part of the path.
    subscript(name: String) -> String { request.http.parameters[name] ?? "" }

    func start() {
        timer = worker.loop.schedule(after: Self.timeout) { [self] in
            fail(Problem(.serviceUnavailable, "the request takes too long; a change may have taken effect"))
        }
        let (endpoint, http) = (request.endpoint, request.http)
        // How the body of a produce is parsed depends on its topic.
        let source = endpoint.kind == .produce ? HTTPRequest(method: http.method, target: http.target) : http
        do { try endpoint.handle(self, Parameters(source, known: endpoint.parameters)) } catch { fail(error) }
    }

    /// A completion that goes on with a result. Any error becomes the response.
    func then<Value>(_ body: @escaping (Value) throws -> Void) -> AdminCompletion<Value> {
        { [self] result in
            guard release != nil else { return }
            do { try body(result.get()) } catch { fail(error) }
        }
    }

    func responding<Value>(_ encode: @escaping (Value) throws -> JSON) -> AdminCompletion<Value> {
        then { [self] in respond(HTTPResponse(try encode($0))) }
    }

    /// The completion of a change without a result.
    func confirming<Value>() -> AdminCompletion<Value> { then { [self] _ in respond(.noContent) } }

    func fail(_ error: any Error) { respond(Problem(error).response) }

    /// Ends the call, unless the body is a stream.
    func respond(_ response: HTTPResponse) {
        if let timer = timer.take() { worker.loop.cancel(timer) }
        responder.respond(response)
        if case .bytes = response.body { end(isReusable: response.status.rawValue < 500) }
    }

    func end(isReusable: Bool) {
        // The client may be in the middle of a callback.
        if let release = release.take() { worker.loop.perform { release(isReusable) } }
    }
}
