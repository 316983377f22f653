import MartletKafkaClientCore
import MartletKafkaProtocol

public typealias AdminCompletion<Value> = (Result<Value, ClientError>) -> Void

extension Client {

    /// Requests one item after another and joins the responses. The first error ends it.
    package func collect<Item, Row>(
        _ items: ArraySlice<Item>, after earlier: [[Row]] = [],
        each: @escaping (Item, @escaping AdminCompletion<[Row]>) -> Void, completion: @escaping AdminCompletion<[Row]>
    ) {
        guard let item = items.first else { return completion(.success(Array(earlier.joined()))) }
        each(item) { result in
            result.onSuccess(else: completion) {
                self.collect(items.dropFirst(), after: earlier + [$0], each: each, completion: completion)
            }
        }
    }

    /// Makes a change for one item after another. The first error ends it.
    package func changeEach<Item>(
        _ items: [Item], completion: @escaping AdminCompletion<Void>,
        _ change: @escaping (Item, @escaping AdminCompletion<Void>) -> Void
    ) {
        collect(items[...], each: { item, next in change(item) { next($0.map { [$0] }) } }) {
            completion($0.map { _ in })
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

extension Sequence {
    /// Does not trap, whatever a broker has sent.
    package func sum<Number: FixedWidthInteger>(_ number: (Element) -> Number) -> Number {
        reduce(0) { $0 &+ number($1) }
    }
}

extension Array {
    package func chunks(ofCount size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
    }
}

/// A broker's response to a change of one thing.
package struct ChangeResult {
    package let errorCode: ErrorCode
    let errorMessage: String?

    package init(_ errorCode: ErrorCode, _ errorMessage: String?) {
        self.errorCode = errorCode
        self.errorMessage = errorMessage
    }

    /// Combines the rows of a response into the first error, or else into a success.
    ///
    /// - Returns: nil if no row has an error and their number is wrong. A missing row does not mean that a change was made.
    package init?(combining rows: [ChangeResult], expectedCount: Int) {
        if let failed = rows.first(where: { $0.errorCode != .none }) {
            self = failed
            return
        }
        guard rows.count == expectedCount else { return nil }
        self.init(.none, nil)
    }
}

extension Client {
    /// Requests a change of one thing, again where a broker did nothing and may do it a little later.
    ///
    /// - Parameters:
    ///   - subject: what is changed, for messages.
    ///   - what: what is done to it, for messages.
    ///   - outcome: reads the response. Returns nil if the response lacks a row, or has too many.
    package func change<Request: KafkaRequest>(
        _ request: Request, to destination: Destination = .controller, subject: String, doing what: String,
        outcome: @escaping (Request.Response) -> ChangeResult?,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        send(
            request, to: destination,
            refusal: { (outcome($0)?.errorCode ?? .none).retriedByAdministration }
        ) { result in
            completion(
                result.flatMap { response -> Result<Void, ClientError> in
                    guard let row = outcome(response) else { return .failure(.leftOut(subject)) }
                    guard row.errorCode == .none else {
                        return .failure(ClientError(row.errorCode, row.errorMessage, doing: what))
                    }
                    return .success(())
                })
        }
    }
}

extension ErrorCode {
    /// Itself where a broker did nothing and may do it a little later, otherwise `none`.
    package var retriedByAdministration: ErrorCode {
        self == .notController || self == .throttlingQuotaExceeded ? self : .none
    }
}

/// Returns a completion that continues with `body`, or hands the error to `completion`.
package func orFail<Value, Other>(
    _ completion: @escaping AdminCompletion<Other>, _ body: @escaping (Value) -> Void
) -> AdminCompletion<Value> {
    { $0.onSuccess(else: completion, body) }
}
