public import MartletKafkaProtocol

/// Why a coordinator cannot respond to a request.
public enum CoordinatorFailure: Error, Sendable, Hashable {
    /// The coordinator is still reading its log.
    case loading
    /// The coordinator's log takes no records at the moment.
    case notStored
    /// The response needs a record that is larger than the log accepts.
    case tooLarge
    /// The coordinator is not on this broker, or no longer.
    case notHere

    /// The error code of the response to a client.
    public var errorCode: ErrorCode {
        switch self {
        case .loading: .coordinatorLoadInProgress
        case .notStored: .coordinatorNotAvailable
        case .tooLarge: .unknownServerError
        case .notHere: .notCoordinator
        }
    }
}
