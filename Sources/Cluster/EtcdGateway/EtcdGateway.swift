public import MartletEtcdStore
public import MartletHTTPClient
public import MartletRuntime
import MartletTextFormats

/// Talks to etcd over its HTTP gateway. A request that gets no response makes the next one go to another endpoint.
public final class EtcdGateway: EtcdClient {
    public struct Settings: Sendable {
        public var address: EtcdAddress
        public var user: EtcdUser?
        public var tls = TLSFiles()
        /// After this time a request counts as timed out.
        public var timeout = Interval.seconds(2)
        /// The time for a new connection, with its TLS handshake; nil for the HTTP client's default.
        public var connectTimeout: Interval?

        public init(address: EtcdAddress) { self.address = address }
    }

    private static let defaultQuota: Int64 = 2 << 30
    /// A member's metrics have 150 kB, and its quota changes only with a restart.
    private static let quotaLifetime = Interval.seconds(60)
    private static let sizeLifetime = Interval.seconds(9)

    private let client: HTTPClient
    private let settings: Settings
    /// The index of the endpoint that is asked.
    private var endpoint = 0
    /// The endpoints that are passed over, as long as there is another one.
    private var avoidedURLs: [String] = []
    /// What etcd has given for name and password.
    private var token: String?
    /// Requests that wait for a token. If there are any, one has been requested.
    private var waitingForToken: [(GatewayError?) -> Void] = []
    private var loginTimeout = LoginTimeout()
    /// The members' metrics, by client URL.
    private var metrics: [String: (values: MemberMetrics, readAt: MonotonicTime)] = [:]
    /// The last alarms that were read without a status.
    private var knownAlarms: [String] = []

    /// The configured endpoints, as in `https://host:2379`.
    package let endpointURLs: [String]

    public init(_ client: HTTPClient, settings: Settings) {
        self.client = client
        self.settings = settings
        let scheme = settings.address.usesTLS ? "https" : "http"
        endpointURLs = settings.address.endpoints.map { "\(scheme)://\($0)" }
        // When an endpoint fails, the lease leaves no time for a slow first lookup of the next one.
        for endpoint in settings.address.endpoints { HostResolver.shared.prefetch(endpoint.host) }
    }

    /// A gateway for each endpoint, in their order. Each logs in by itself, because one etcd refuses the tokens of another.
    package func splitByEndpoint() -> [EtcdGateway] {
        settings.address.endpoints.map { endpoint in
            var single = settings
            single.address.endpoints = [endpoint]
            return EtcdGateway(client, settings: single)
        }
    }

    // MARK: Requests

    public func run(_ transaction: EtcdTransaction, completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
        func read(_ json: JSON) throws(GatewayError) -> EtcdResponse {
            try GatewayResponse.response(json, to: transaction)
        }
        send(GatewayRequest(transaction), read, completion)
    }

    public func readUsage(completion: @escaping (Result<EtcdUsage, EtcdError>) -> Void) {
        readStatus(at: nil) { result in
            completion(
                result.map { status in
                    var usage = EtcdUsage(
                        size: status.size ?? 0, quota: status.quota ?? EtcdGateway.defaultQuota,
                        isFull: status.alarms.contains("NOSPACE"))
                    usage.isSizeKnown = status.size != nil
                    return usage
                })
        }
    }

    public func makeLease(seconds: Int, completion: @escaping (Result<Int64, EtcdError>) -> Void) {
        send(.lease(seconds: seconds), GatewayResponse.lease, completion)
    }

    public func renewLease(_ lease: Int64, completion: @escaping (Result<Int, EtcdError>) -> Void) {
        send(.renewal(of: lease), GatewayResponse.leaseTime, completion)
    }

    public func endLease(_ lease: Int64) {
        send(.end(of: lease), { _ in }, { _ in })
    }

    public func compact(before revision: Int64) {
        send(.compaction(before: revision), { _ in }, { _ in })
    }

    public func watch(
        _ prefix: String, from revision: Int64, receive: @escaping (EtcdWatchReport) -> Void
    ) -> any EtcdWatch {
        let watch = GatewayWatch(receive)
        withToken { [self] error in
            if let error { return watch.end("\(error.etcdError)") }
            let usedEndpoint = endpoint
            watch.start(client, request(.watch(prefix, from: revision), timeout: nil)) { [self] in leave(usedEndpoint) }
        }
        return watch
    }

    /// Posts a JSON object to a path of the gateway, such as `/v3/cluster/member/add`, with the settings' TLS and login.
    ///
    /// - Parameter clientURL: the member to ask, as in `https://host:2379`; nil for the current endpoint. If that endpoint
    ///   does not respond, the call fails, and the next call goes to the next endpoint.
    package func post(
        _ body: JSON, to path: String, at clientURL: String? = nil,
        completion: @escaping (Result<JSON, EtcdError>) -> Void
    ) {
        send(GatewayRequest(path: path, body: body, clientURL: clientURL), { $0 }, completion)
    }

    /// Has one member run a transaction. Even one that only reads needs a majority.
    ///
    /// - Parameters:
    ///   - clientURL: the member to ask; nil for the current endpoint.
    ///   - completion: also gets the id of the etcd cluster to which the member belongs.
    package func run(
        _ transaction: EtcdTransaction, at clientURL: String?,
        completion: @escaping (Result<(response: EtcdResponse, etcdID: String?), EtcdError>) -> Void
    ) {
        func read(_ json: JSON) throws(GatewayError) -> (response: EtcdResponse, etcdID: String?) {
            (
                response: try GatewayResponse.response(json, to: transaction),
                etcdID: json["header"]?["cluster_id"]?.stringValue
            )
        }
        var request = GatewayRequest(transaction)
        request.clientURL = clientURL
        send(request, read, completion)
    }

    /// Keeps the current endpoint off these `endpointURLs`, until the next call.
    package func avoid(_ urls: [String]) {
        avoidedURLs = urls
        if urls.contains(endpointURLs[endpoint]) { leave(endpoint) }
    }

    /// The members that the current endpoint knows. It responds also while etcd has no majority.
    package func listMembers(completion: @escaping (Result<[EtcdMember], EtcdError>) -> Void) {
        send(.members, { EtcdMember.list(in: $0) }, completion)
    }

    /// - Parameter clientURL: the member to ask; nil for the current endpoint.
    package func readStatus(at clientURL: String?, completion: @escaping (Result<EtcdStatus, EtcdError>) -> Void) {
        send(.status(at: clientURL), GatewayResponse.status) { [self] result in
            let url = clientURL ?? endpointURLs[endpoint]
            if case .failure(.permissionDenied) = result { return assembleStatus(at: url) { completion(.success($0)) } }
            guard case .success(var status) = result, status.quota == nil else { return completion(result) }
            // Before version 3.6, a member has its quota only in its metrics.
            readMetrics(at: url, notOlderThan: EtcdGateway.quotaLifetime) { metrics in
                status.quota = metrics.quota
                completion(.success(status))
            }
        }
    }

    /// Some releases of etcd 3.4, 3.5 and 3.6 tell their status only to root. The metrics and the list of alarms have the same.
    private func assembleStatus(at clientURL: String, completion: @escaping (EtcdStatus) -> Void) {
        readMetrics(at: clientURL, notOlderThan: EtcdGateway.sizeLifetime) { [self] metrics in
            send(.alarms(at: clientURL), { $0 }) { [self] result in
                var memberID = metrics.memberID
                if case .success(let json) = result {
                    knownAlarms = GatewayResponse.alarms(json)
                    memberID = json["header"]?["member_id"]?.stringValue.flatMap { UInt64($0) } ?? memberID
                }
                completion(
                    EtcdStatus(memberID: memberID, size: metrics.size, quota: metrics.quota, alarms: knownAlarms))
            }
        }
    }

    /// Passes on the last known metrics if they cannot be read.
    private func readMetrics(
        at clientURL: String, notOlderThan lifetime: Interval, completion: @escaping (MemberMetrics) -> Void
    ) {
        let known = metrics[clientURL]
        if let known, MonotonicTime.current() - known.readAt < lifetime { return completion(known.values) }
        var request = HTTPClientRequest(url: clientURL + "/metrics", timeout: settings.timeout)
        request.tls = settings.tls
        client.send(request) { [self] result in
            guard case .success(let response) = result, !response.hasTransientStatus else {
                return completion(known?.values ?? MemberMetrics())
            }
            let values = MemberMetrics(response.body)
            metrics[clientURL] = (values: values, readAt: MonotonicTime.current())
            completion(values)
        }
    }

    private func send<Response>(
        _ request: GatewayRequest, _ read: @escaping (JSON) throws(GatewayError) -> Response,
        _ completion: @escaping (Result<Response, EtcdError>) -> Void
    ) {
        withToken { [self] error in
            if let error { return completion(.failure(error.etcdError)) }
            let used = token
            attempt(request, read) { [self] result in
                guard case .failure(.token) = result, settings.user != nil else {
                    return completion(result.mapError(\.etcdError))
                }
                // The request was not carried out. It is sent once more, with a new token.
                forget(used)
                withToken { [self] error in
                    if let error { return completion(.failure(error.etcdError)) }
                    attempt(request, read) { completion($0.mapError(\.etcdError)) }
                }
            }
        }
    }

    private func attempt<Response>(
        _ request: GatewayRequest, timeout: Interval? = nil, _ read: @escaping (JSON) throws(GatewayError) -> Response,
        _ completion: @escaping (Result<Response, GatewayError>) -> Void
    ) {
        let usedEndpoint = endpoint
        let usedToken = token
        client.send(self.request(request, timeout: timeout ?? settings.timeout)) { [self] result in
            do throws(GatewayError) {
                let httpResponse: HTTPClientResponse
                do throws(HTTPClientError) {
                    httpResponse = try result.get()
                } catch {
                    throw .other(error.isTLSRefusal ? .tlsRefused("\(error)") : .noResponse("\(error)"))
                }
                completion(.success(try read(try GatewayResponse.json(httpResponse))))
            } catch {
                if error.isOfEndpoint, request.clientURL == nil {
                    leave(usedEndpoint)
                    forget(usedToken)
                }
                completion(.failure(error))
            }
        }
    }

    private func request(_ request: GatewayRequest, timeout: Interval?) -> HTTPClientRequest {
        let origin = request.clientURL ?? endpointURLs[endpoint]
        var sent = HTTPClientRequest(url: origin + request.path, body: request.body, timeout: timeout)
        sent.tls = settings.tls
        if request.needsNewConnection {
            sent.needsNewConnection = true
            sent.headers.append(("Connection", "close"))
        }
        if let connectTimeout = settings.connectTimeout { sent.connectTimeout = connectTimeout }
        // etcd 3.4 does not know the word "Bearer".
        if let token { sent.headers.append(("Authorization", token)) }
        return sent
    }

    /// Uses the next endpoint from now on, unless an earlier failure has done that already.
    private func leave(_ failed: Int) {
        guard endpoint == failed else { return }
        let following = (1...endpointURLs.count).map { (failed + $0) % endpointURLs.count }
        endpoint = following.first { !avoidedURLs.contains(endpointURLs[$0]) } ?? following[0]
    }

    // MARK: Users

    /// Makes the next request log in again, unless an earlier failure has done that already.
    ///
    /// That is also needed after a request without a response:
    ///
    /// 1. etcd gives a token, which ends with an index of its Raft log.
    /// 2. etcd loses its data, and is set up again with a shorter log.
    /// 3. It does not refuse the old token. It makes each request with it wait until the log has reached that index.
    private func forget(_ failed: String?) {
        if token == failed { token = nil }
    }

    /// Runs `completion` when there is a token, or when none is needed.
    private func withToken(_ completion: @escaping (GatewayError?) -> Void) {
        guard let user = settings.user, token == nil else { return completion(nil) }
        waitingForToken.append(completion)
        guard waitingForToken.count == 1 else { return }
        let began = MonotonicTime.current()
        let timeout = loginTimeout.next(requestTimeout: settings.timeout)
        attempt(.authentication(user), timeout: timeout, { $0["token"]?.stringValue }) { [self] result in
            let duration = MonotonicTime.current() - began
            var problem: GatewayError?
            switch result {
            case .success(let found):
                token = found
                loginTimeout.loginSucceeded(after: duration)
            case .failure(let error):
                problem = error
                loginTimeout.loginFailed(after: duration)
            }
            let waiting = waitingForToken
            waitingForToken = []
            for completion in waiting { completion(problem) }
        }
    }
}

/// The timers of an event loop, for a metadata log that lives there.
public final class EventLoopTimers: EtcdTimers {
    private let eventLoop: EventLoop

    public init(_ eventLoop: EventLoop) { self.eventLoop = eventLoop }

    public var now: MonotonicTime { eventLoop.now }

    public func schedule(afterMilliseconds wait: Int64, _ action: @escaping () -> Void) {
        eventLoop.schedule(after: .milliseconds(wait), action)
    }
}
