import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    /// Sends a request to a coordinator, wherever that is by then, and again while it may still succeed.
    ///
    /// - Parameters:
    ///   - timeout: for all attempts together; nil is the configuration's `callTimeout`.
    ///   - versions: those that `request` can be said in.
    ///   - adapt: changes the request for the version that is agreed with the broker.
    ///   - refusal: reads the error of the whole out of a response. A retriable one is tried again; when time is up, the
    ///     last response is handed over as it is.
    ///   - willRetry: is called with the failure before each further attempt.
    package func sendToCoordinator<Request: KafkaRequest>(
        of key: CoordinatorKey, _ request: Request, timeout: Interval? = nil,
        versions: ClosedRange<Int16> = Request.versions,
        adapt: @escaping (_ request: inout Request, _ version: Int16) -> Void = { (_, _) in },
        refusal: @escaping (Request.Response) -> ErrorCode,
        willRetry: @escaping (Result<Request.Response, ClientError>) -> Void = { _ in },
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        let attempts = Attempts(
            client: self, deadline: loop.now + (timeout ?? configuration.callTimeout),
            attemptTimeout: configuration.requestTimeout, refusal: refusal,
            attempt: { client, left, responded in
                client.callCoordinator(of: key, request, timeout: left, versions: versions, adapt: adapt) { outcome in
                    if case .success(let response) = outcome, refusal(response).meansOtherCoordinator {
                        client.forgetCoordinator(of: key)
                    }
                    responded(outcome)
                }
            }, willRetry: { willRetry($1) }, completion: completion)
        attempts.start()
    }

    /// Sends a request to a coordinator once, which is looked for where it is not known.
    ///
    /// - Parameter versions: those that `request` can be said in.
    func callCoordinator<Request: KafkaRequest>(
        of key: CoordinatorKey, _ request: Request, timeout: Interval, versions: ClosedRange<Int16> = Request.versions,
        purpose: ConnectionPurpose = .general,
        adapt: @escaping (_ request: inout Request, _ version: Int16) -> Void = { (_, _) in },
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        let deadline = loop.now + timeout
        findCoordinator(of: key, timeout: timeout) { [weak self] found in
            guard let self else { return }
            switch found {
            case .failure(let error): completion(.failure(error))
            case .success(let node):
                attempt(
                    request, to: .node(node), route: .coordinator(of: key), timeout: deadline - loop.now,
                    versions: versions, purpose: purpose,
                    adapt: adapt
                ) { [weak self] outcome in
                    if case .failure(let error) = outcome, error.isRetriable, self?.coordinators[key] == node {
                        self?.forgetCoordinator(of: key)
                    }
                    completion(outcome)
                }
            }
        }
    }

    /// Looks up the coordinator once if it is unknown, and the brokers if they are.
    private func findCoordinator(
        of key: CoordinatorKey, timeout: Interval, completion: @escaping (Result<Int32, ClientError>) -> Void
    ) {
        guard !metadata.brokers.isEmpty else {
            return describeCluster(topics: []) { [weak self] result in
                switch result {
                case .success(let cluster) where cluster.brokers.isEmpty:
                    completion(.failure(ClientError(.leaderUnavailable, "the cluster names no broker")))
                case .success: self?.findCoordinator(of: key, timeout: timeout, completion: completion)
                case .failure(let error): completion(.failure(error))
                }
            }
        }
        if let known = coordinators[key] { return completion(.success(known)) }
        attempt(FindCoordinatorRequest(), to: .any, timeout: timeout, adapt: key.fill) { [weak self] result in
            guard let self else { return }
            completion(result.flatMap { learnCoordinator(of: key, from: $0) })
        }
    }

    /// Applies a response to FindCoordinator, and returns the coordinator's node.
    func learnCoordinator(of key: CoordinatorKey, from response: FindCoordinatorResponse) -> Result<Int32, ClientError>
    {
        let found = response.coordinators.first
        let code = found?.errorCode ?? response.errorCode
        guard code == .none else { return .failure(ClientError(code, doing: "finding the coordinator of \(key)")) }
        let node = found?.nodeId ?? response.nodeId
        coordinators[key] = node
        return .success(node)
    }

    /// The broker at which a coordinator was last found.
    package func knownCoordinator(of key: CoordinatorKey) -> Int32? { coordinators[key] }

    /// A coordinator was not where it was thought to be, or cannot be reached.
    func forgetCoordinator(of key: CoordinatorKey) { coordinators[key] = nil }
}

extension CoordinatorKey {
    /// Makes a request ask for this key's coordinator.
    func fill(_ request: inout FindCoordinatorRequest, version: Int16) {
        request.keyType = kind.rawValue
        if version >= 4 { request.coordinatorKeys = [name.text] } else { request.key = name.text }
    }
}

extension ErrorCode {
    /// Whether a coordinator has to be looked for again.
    var meansOtherCoordinator: Bool { self == .notCoordinator || self == .coordinatorNotAvailable }
}
