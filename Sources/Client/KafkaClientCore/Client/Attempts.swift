import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// An operation that is retried with backoff until it succeeds, fails permanently, or times out.
final class Attempts<Response> {
    typealias Outcome = Result<Response, ClientError>

    private let client: Client
    private let deadline: MonotonicTime
    private let refusal: (Response) -> ErrorCode
    private let attempt: (_ client: Client, _ timeout: Interval, _ responded: @escaping (Outcome) -> Void) -> Void
    private let willRetry: (_ client: Client, _ failure: Outcome) -> Void
    private let completion: (Outcome) -> Void
    private var backoff: Backoff
    /// Whether any attempt may have taken effect.
    private var isInDoubt = false
    /// For how long the next attempt waits for a response.
    private var attemptTimeout: Interval

    /// - Parameters:
    ///   - attemptTimeout: for how long the first attempt waits for a response. Each further one waits twice as long, up to the
    ///     configuration's `requestTimeout`.
    ///   - refusal: reads the error out of a response that arrived.
    ///   - attempt: sends the request once.
    ///   - willRetry: is called with the failure before each wait.
    ///   - completion: is given the last outcome as it is.
    init(
        client: Client, deadline: MonotonicTime, attemptTimeout: Interval, refusal: @escaping (Response) -> ErrorCode,
        attempt: @escaping (Client, Interval, @escaping (Outcome) -> Void) -> Void,
        willRetry: @escaping (Client, Outcome) -> Void, completion: @escaping (Outcome) -> Void
    ) {
        self.client = client
        self.deadline = deadline
        self.attemptTimeout = attemptTimeout
        self.refusal = refusal
        self.attempt = attempt
        self.willRetry = willRetry
        self.completion = completion
        backoff = client.configuration.backoff
    }

    func start() {
        let longest = client.configuration.requestTimeout
        attempt(client, min(deadline - client.loop.now, attemptTimeout, longest)) { self.finished($0) }
        attemptTimeout = min(attemptTimeout + attemptTimeout, longest)
    }

    private func finished(_ last: Outcome) {
        if case .failure(let error) = last, error.isInDoubt { isInDoubt = true }
        let outcome = last.mapError { isInDoubt ? $0.inDoubt : $0 }
        let isRetriable =
            switch outcome {
            case .success(let response): refusal(response).isRetriable
            case .failure(let error): error.isRetriable
            }
        guard isRetriable, client.loop.now + client.configuration.retryBackoff < deadline else {
            return completion(outcome)
        }
        willRetry(client, outcome)
        let wait = min(backoff.next(using: &client.generator), deadline - client.loop.now)
        _ = client.loop.schedule(after: wait) {
            if self.client.loop.now < self.deadline { self.start() } else { self.completion(outcome) }
        }
    }
}
