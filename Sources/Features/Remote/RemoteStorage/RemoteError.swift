import MartletObjectStorage

/// Why an operation of the backup has failed. The texts are for operators.
public enum RemoteError: Error, Sendable, Equatable, CustomStringConvertible {
    /// A request has failed. That says nothing about the object.
    case request(ObjectKey, ObjectStoreError)
    /// The object is missing, too short or corrupt, so another attempt would not help.
    case damaged(ObjectKey, reason: String)
    case other(String)

    public var description: String {
        switch self {
        case .request(let key, let error): "\(key): \(error)"
        case .damaged(let key, let reason): "\(key) \(reason)"
        case .other(let text): text
        }
    }

    /// Whether an object is missing, too short or corrupt.
    public var isDamage: Bool { if case .damaged = self { true } else { false } }
    var isOfRequest: Bool { if case .request = self { true } else { false } }
}

extension Result where Failure == RemoteError {
    var isDamage: Bool { if case .failure(let error) = self { error.isDamage } else { false } }
}

public typealias RemoteCompletion<Value> = (Result<Value, RemoteError>) -> Void

/// Makes the completion of one step of an operation. A failure ends the operation, and a value goes on to `next`.
func orFail<Value, Outcome>(
    _ completion: @escaping RemoteCompletion<Outcome>, then next: @escaping (Value) -> Void
) -> RemoteCompletion<Value> {
    { result in
        switch result {
        case .success(let value): next(value)
        case .failure(let error): completion(.failure(error))
        }
    }
}
