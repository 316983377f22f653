import MartletAdminCore
import MartletAuthorization
import MartletBrokerCore
import MartletHTTPServer
import MartletKafkaClientCore
import MartletMetadata
import MartletRuntime
import MartletTextFormats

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
    /// Returns the client to its pool; nil once the call has ended.
    private var release: ((_ isReusable: Bool) -> Void)?
    private var timer: DeadlineToken?
    /// The latest check of the login that was scheduled; nil if there are to be no more.
    private var loginTimer: DeadlineToken?

    init(
        _ job: ConsoleWorker.Job, user: UserClient, worker: ConsoleWorker,
        release: @escaping (_ isReusable: Bool) -> Void
    ) {
        request = job.request
        responder = job.responder
        caller = job.caller
        self.user = user
        self.worker = worker
        self.release = release
    }

    var client: Client { user.client }
    var admin: AdminClient { client.admin }
    var wallTime: WallTime { worker.loop.wallTime }
    /// Whether the HTTP client still waits for a response.
    var isAwaited: Bool { responder.isAwaited }
    var hasEnded: Bool { release == nil }

    /// The part of the request's path that stands for `{name}` in the endpoint's.
    subscript(path name: String) -> String { request.http.parameters[name] ?? "" }

    /// Runs the endpoint's handler, within a time limit.
    func start() {
        // A page of records reserves its memory while it grows.
        if [.administration, .schemas].contains(request.endpoint.kind) {
            let isReserved = responder.reserveUsualMemoryOrRefuse()
            guard isReserved else { return end(isReusable: true) }
        }
        timer = worker.loop.schedule(after: Self.timeout) { [self] in
            fail(Problem(.serviceUnavailable, detail: "the request takes too long; a change may have taken effect"))
        }
        // A stream and a take check by themselves, since one ends with an event and the other gives its jobs back.
        if ![.stream, .take].contains(request.endpoint.kind) { watchLogin() }
        withCurrentAccess { [self] in try request.endpoint.handler(self, parameters()) }
    }

    private func parameters() throws -> Parameters {
        var http = request.http
        if request.endpoint.kind == .produce {
            // The body is left to `RecordEncoding`, because how it is parsed depends on the topic's schemas.
            http = HTTPRequest(method: http.method, target: http.target)
        }
        return try Parameters(http, known: request.endpoint.parameters)
    }

    // MARK: Access

    /// Has shard 0 check the login and the permission again. `completion` gets nil if both still hold.
    func checkAccess(completion: @escaping (Problem?) -> Void) {
        let checked = worker.loop.expect { (outcome: Result<Caller, Problem>) in
            switch outcome {
            case .success: completion(nil)
            case .failure(let problem): completion(problem)
            }
        }
        worker.manager { [request] in $0.checkAccess(of: request, completion: checked) }
    }

    /// Runs `body` after a wait, if the user still has access. Any error becomes the response.
    ///
    /// The brokers check ACLs for each request, but not the login behind the client's connections. Without this check:
    ///
    /// 1. A write is admitted, and waits for a client or for its encoding.
    /// 2. Its user is deleted.
    /// 3. The records are written in that user's name many seconds later.
    func withCurrentAccess(_ body: @escaping () throws -> Void) {
        let proceed = { [self] (problem: Problem?) in
            guard !hasEnded else { return }
            if let problem { return fail(problem) }
            worker.charging(caller.login.principal) {
                do { try body() } catch { fail(error) }
            }
        }
        if worker.loop.now - caller.checkedAt < Self.accessLifetime {
            proceed(nil)
        } else {
            checkAccess(completion: proceed)
        }
    }

    /// Ends the call within a second of its login, however long it waits or works.
    private func watchLogin() {
        loginTimer = worker.loop.schedule(after: Self.accessLifetime) { [self] in
            checkAccess { [self] problem in
                guard loginTimer != nil else { return }
                guard let problem, problem.status == .unauthorized else { return watchLogin() }
                let detail = "\(problem.detail); a change may have taken effect"
                responder.respond(Problem(.unauthorized, detail: detail).response)
                // The client may still work for this call.
                end(isReusable: false)
            }
        }
    }

    func stopWatchingLogin() {
        if let loginTimer { worker.loop.cancel(loginTimer) }
        loginTimer = nil
    }

    /// Throws 403, and has shard 0 audit that, unless the user may write to the topic.
    func requireWritePermission(onTopic topic: String) throws(Problem) {
        try caller.require(.write, on: .topic(topic)) { refusal in
            worker.manager { [caller] in $0.audit(refusal, of: caller) }
        }
    }

    // MARK: Completions for the client's requests

    /// Returns a completion that passes a result to `body`, unless the call has ended. Any error becomes the response.
    func onSuccess<Value>(_ body: @escaping (Value) throws -> Void) -> AdminCompletion<Value> {
        { [self] result in
            guard !hasEnded else { return }
            do { try body(result.get()) } catch { fail(error) }
        }
    }

    /// Returns a completion that responds with the JSON that `encode` makes of a result, or with the error.
    func responding<Value>(_ encode: @escaping (Value) throws -> JSON) -> AdminCompletion<Value> {
        onSuccess { [self] value in respond(HTTPResponse(try encode(value))) }
    }

    /// Returns a completion that responds with 204, or with the error.
    func respondingNoContent<Value>() -> AdminCompletion<Value> {
        onSuccess { [self] _ in respond(.noContent) }
    }

    // MARK: The response

    /// An empty page for the response, which also ends when the server has no memory for more.
    func makePage(limit: Int, bytes: Int) -> RecordPage {
        // The records are copied once more, into the response.
        RecordPage(limit: limit, bytes: bytes) { [responder] in responder.reserveMemory(bytes: 2 * $0) }
    }

    func fail(_ error: any Error) { respond(Problem(error).response) }

    /// Responds, and ends the call unless the body is a stream.
    func respond(_ response: HTTPResponse) {
        cancelTimeout()
        responder.respond(response)
        // After a timeout the client may still work for this call, so it must not serve the next one.
        if case .bytes = response.body { end(isReusable: !response.isServerError) }
    }

    /// Responds, and keeps the client until `end`. `completion` learns whether the whole response was written to the
    /// socket.
    func respond(_ response: HTTPResponse, completion: @escaping (_ wasSent: Bool) -> Void) {
        responder.respond(response, completion: worker.loop.expect(completion))
    }

    /// Gives the client back. Further calls do nothing.
    func end(isReusable: Bool) {
        cancelTimeout()
        stopWatchingLogin()
        guard let release = release.take() else { return }
        // The client may be in the middle of a callback.
        worker.loop.perform { release(isReusable) }
    }

    private func cancelTimeout() {
        if let timer { worker.loop.cancel(timer) }
        timer = nil
    }
}
