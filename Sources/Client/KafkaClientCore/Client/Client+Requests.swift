import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    /// Sends a request and sends it again, with growing waits, while it may still succeed.
    ///
    /// - Parameters:
    ///   - timeout: for all attempts together; nil is the configuration's `callTimeout`.
    ///   - adapt: changes the request for the version that is agreed with the broker.
    ///   - refusal: reads the error out of a response that arrived. A retriable one is tried again; when time is up, the
    ///     last response is handed over as it is.
    ///   - willRetry: is called with the failure before each further attempt.
    public func send<Request: KafkaRequest>(
        _ request: Request, to destination: Destination = .any, timeout: Interval? = nil,
        adapt: @escaping (_ request: inout Request, _ version: Int16) -> Void = { (_, _) in },
        refusal: @escaping (Request.Response) -> ErrorCode = { _ in .none },
        willRetry: @escaping (Result<Request.Response, ClientError>) -> Void = { _ in },
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        if case .leader(let partition) = destination { track(topic: partition.topic) }
        let attempts = Attempts(
            client: self, deadline: loop.now + (timeout ?? configuration.callTimeout),
            attemptTimeout: attemptTimeout(for: Request.apiKey, to: destination), refusal: refusal,
            attempt: { client, left, responded in
                client.attempt(request, to: destination, timeout: left, adapt: adapt, completion: responded)
            },
            willRetry: { client, result in
                let isElsewhere =
                    (try? result.get()).map(refusal).map { $0.invalidatesMetadata || $0 == .notController } ?? true
                if isElsewhere, destination != .any { client.refreshMetadata() }
                willRetry(result)
            }, completion: completion)
        attempts.start()
    }

    /// Repeats `round` while it fails with a retriable error, since its subject may have moved to another broker.
    package func retrying<Value>(
        timeout: Interval? = nil,
        refusal: @escaping (Value) -> ErrorCode = { _ in .none },
        round: @escaping (@escaping (Result<Value, ClientError>) -> Void) -> Void,
        completion: @escaping (Result<Value, ClientError>) -> Void
    ) {
        let attempts = Attempts(
            client: self, deadline: loop.now + (timeout ?? configuration.callTimeout),
            attemptTimeout: configuration.requestTimeout,
            refusal: refusal, attempt: { round($2) }, willRetry: { (_, _) in }, completion: completion)
        attempts.start()
    }

    /// With at most one known broker, `SilenceMonitor` may have no other to ask. But a new connection to the same address may
    /// respond sooner than one that hangs, as behind a load balancer.
    private func attemptTimeout(for apiKey: ApiKey, to destination: Destination) -> Interval {
        let mayReconnect =
            metadata.brokers.count <= 1 && [.any, .controller].contains(destination) && apiKey.isReadOnly
        return mayReconnect ? .seconds(2) : configuration.requestTimeout
    }

    /// Sends a request once.
    ///
    /// - Parameters:
    ///   - route: why `destination` was chosen, if that is a node; by default the route that it implies.
    ///   - maximumWait: for how long the request lets the broker wait for records.
    ///   - versions: those that `request` can be said in.
    package func attempt<Request: KafkaRequest>(
        _ request: Request, to destination: Destination, route: Route? = nil, timeout: Interval,
        maximumWait: Interval = .zero,
        versions: ClosedRange<Int16> = Request.versions, purpose: ConnectionPurpose = .general,
        adapt: @escaping (_ request: inout Request, _ version: Int16) -> Void = { (_, _) in },
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        var outgoing = OutgoingRequest(
            request, versions: versions, deadline: loop.now + timeout, adapt: adapt, completion: completion)
        outgoing.maximumWait = maximumWait
        do throws(ClientError) {
            try transmit(
                outgoing, to: destination, route: route ?? .to(destination, for: Request.apiKey), purpose: purpose)
        } catch {
            completion(.failure(error))
        }
    }
}

extension OutgoingRequest {
    init<Request: KafkaRequest>(
        _ request: Request, versions: ClosedRange<Int16> = Request.versions, deadline: MonotonicTime,
        adapt: @escaping (_ request: inout Request, _ version: Int16) -> Void,
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        self.init(
            apiKey: Request.apiKey, versions: versions, deadline: deadline,
            encode: { (writer, version) throws(EncodeError) in
                var adapted = request
                adapt(&adapted, version)
                try adapted.encode(into: &writer, version: version)
            },
            complete: { completion($0.mapError(ClientError.init).flatMap(decode)) })
    }
}

private func decode<Response: KafkaMessage>(_ received: ReceivedResponse) -> Result<Response, ClientError> {
    var cursor = ByteCursor(received.body)
    do {
        return .success(try Response(from: &cursor, version: received.version))
    } catch {
        return .failure(ClientError(.malformedResponse, "a response that cannot be read: \(error)"))
    }
}
