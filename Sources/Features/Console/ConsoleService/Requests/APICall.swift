import Admin
import BrokerCore
import HTTPServer
import KafkaClientCore
import Runtime
import TextFormats

/// A request on a worker thread. It has a client of its user to itself, until it ends.
final class APICall {
    private static let timeout = Interval.seconds(60)
    /// For how long a check of the login and the permission is relied on.
    private static let accessLifetime = Interval.seconds(1)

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
    /// Whether the HTTP client still waits for a response.
    var isAwaited: Bool { responder.isAwaited }

    /// A part of the path.
    subscript(name: String) -> String { request.http.parameters[name] ?? "" }

    func start() {
        timer = worker.loop.schedule(after: Self.timeout) { [self] in
            fail(Problem(.serviceUnavailable, "the request takes too long; a change may have taken effect"))
        }
        let (endpoint, http) = (request.endpoint, request.http)
        // How the body of a produce is parsed depends on its topic.
        let source = endpoint.kind == .produce ? HTTPRequest(method: http.method, target: http.target) : http
        withCurrentAccess { [self] in try endpoint.handle(self, Parameters(source, known: endpoint.parameters)) }
    }

    /// Has shard 0 check the login and the permission again. `then` gets nil if both still hold.
    func checkAccess(then: @escaping (Problem?) -> Void) {
        let checked = worker.loop.expect { (outcome: Result<Caller, Problem>) in
            if case .failure(let problem) = outcome { then(problem) } else { then(nil) }
        }
        worker.manager { [request] in $0.checkAccess(of: request, then: checked) }
    }

    /// Goes on after a wait, in which the user may have been deleted. Any error becomes the response.
    func withCurrentAccess(_ body: @escaping () throws -> Void) {
        let proceed = { [self] (problem: Problem?) in
            guard release != nil else { return }
            if let problem { return fail(problem) }
            worker.charging(caller.login.principal) {
                do { try body() } catch { fail(error) }
            }
        }
        if worker.loop.now - caller.checkedAt < Self.accessLifetime { proceed(nil) } else { checkAccess(then: proceed) }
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

    /// Responds, and keeps the client until `end`. `completion` learns whether the whole response was written to the socket.
    func respond(_ response: HTTPResponse, completion: @escaping (_ wasSent: Bool) -> Void) {
        responder.respond(response, completion: worker.loop.expect(completion))
    }

    func end(isReusable: Bool) {
        if let timer = timer.take() { worker.loop.cancel(timer) }
        // The client may be in the middle of a callback.
        if let release = release.take() { worker.loop.perform { release(isReusable) } }
    }
}
