import KafkaConnections
import KafkaProtocol
import Runtime

/// Questions that take many requests to several brokers.
extension Client {
    typealias Completion<Value> = (Result<Value, ClientError>) -> Void

    /// Starts `round` again while it fails in a way that may pass, since what it asks for may have moved to another broker.
    func retrying<Value>(
        refusal: @escaping (Value) -> ErrorCode = { _ in .none },
        round: @escaping (@escaping Completion<Value>) -> Void,
        completion: @escaping Completion<Value>
    ) {
        let attempts = Attempts(
            client: self, deadline: loop.now + configuration.callTimeout, patience: configuration.requestTimeout,
            refusal: refusal, attempt: { round($2) }, willRetry: { (_, _) in }, completion: completion)
        attempts.start()
    }

    /// Asks for one item after another and joins the responses. The first error ends it.
    func collect<Item, Row>(
        _ items: ArraySlice<Item>, after earlier: [[Row]] = [],
        ask: @escaping (Item, @escaping Completion<[Row]>) -> Void, completion: @escaping Completion<[Row]>
    ) {
        guard let item = items.first else { return completion(.success(Array(earlier.joined()))) }
        ask(item) { result in
            result.onSuccess(else: completion) {
                self.collect(items.dropFirst(), after: earlier + [$0], ask: ask, completion: completion)
            }
        }
    }
}

extension Result {
    /// Continues with the value, or hands the error to `completion`.
    func onSuccess<Other>(else completion: (Result<Other, Failure>) -> Void, _ body: (Success) -> Void) {
        switch self {
        case .success(let value): body(value)
        case .failure(let error): completion(.failure(error))
        }
    }
}

extension Array {
    func chunks(ofCount size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
    }
}
