public import FoundationEssentials
package import MartletKafkaClientCore
import MartletKafkaProtocol

/// Why a call failed, and whether to repeat it. A cancelled call throws `CancellationError` instead. See <doc:Errors>.
public struct KafkaError: LocalizedError, Equatable, Sendable, CustomStringConvertible {
    /// The kind of an error.
    public enum Code: Sendable {
        /// The scope of the client, producer, consumer or transaction has ended.
        case closed
        /// A setting or an argument is wrong.
        case invalidArgument
        /// The call is not allowed now, or not with this configuration.
        case invalidState
        /// The cluster or the registry could not do it within the timeout.
        case unavailable
        /// The login, a certificate or the security protocol is wrong.
        case authentication
        /// The user lacks the right.
        case authorization
        /// There is no such topic, partition or group.
        case notFound
        case topicExists
        /// The record exceeds the producer's or the topic's limit.
        case recordTooLarge
        /// The offset is not in the log, or the group has none, and the configuration names no other position.
        case offsetOutOfRange
        /// The group has given partitions to another member, which reads their uncommitted records again.
        case partitionsLost
        /// A record of a share group was acknowledged too late, and is delivered again.
        case lockLost
        /// Another producer has the transactional id, or the transaction has timed out. Or another member has the instance id.
        case fenced
        /// The transaction failed for a passing reason.
        case transactionAborted
        /// A key or a value does not fit its ``Serde``.
        case serialization
        /// The broker is too old for the call.
        case unsupported
        /// A response or a stored batch cannot be read.
        case malformedResponse
        /// The broker or the registry refused for another reason, which the message has.
        case rejected
    }

    public internal(set) var code: Code
    /// One sentence for people.
    public internal(set) var message: String
    /// Whether the same call on the same object may succeed later. The client has retried already, until its timeout.
    public internal(set) var isRetriable: Bool
    /// Whether the call may have taken effect, or may still. Repeating it can then write a record twice.
    public internal(set) var isInDoubt = false
    /// Kafka's name of the broker's error code, such as `NOT_ENOUGH_REPLICAS`.
    public internal(set) var brokerError: String?
    /// Where reading or decoding failed.
    public internal(set) var partition: TopicPartition?
    /// The offset in ``partition``.
    public internal(set) var offset: Int64?

    public var description: String { isInDoubt ? "\(message) (it may have taken effect)" : message }
    public var errorDescription: String? { description }

    /// Whether another member has this consumer's instance id. Otherwise the code `fenced` is about a producer.
    package var isAboutInstanceID: Bool {
        [ErrorCode.fencedInstanceId, .unreleasedInstanceId].contains { "\($0)" == brokerError }
    }

    static let closed = KafkaError(.closed, "it was used after the end of the with… call that it came from")

    /// For a ``Serde`` of your own, and for tests of error handling.
    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
        isRetriable = code == .unavailable || code == .transactionAborted
    }

    package init(_ error: ClientError) {
        self.init(Code(error), error.message)
        isInDoubt = error.isInDoubt
        if case .broker(let code) = error.code { brokerError = "\(code)" }
    }

    func with(_ change: (inout KafkaError) -> Void) -> KafkaError {
        var changed = self
        change(&changed)
        return changed
    }
}

extension KafkaError.Code {
    fileprivate init(_ error: ClientError) {
        self =
            switch error.code {
            case .disconnected, .timedOut, .leaderUnavailable: .unavailable
            case .refused: .authentication
            case .unsupportedVersion, .broker(.unsupportedVersion): .unsupported
            case .malformedResponse, .broker(.corruptMessage): .malformedResponse
            case .recordTooLarge, .broker(.messageTooLarge), .broker(.recordListTooLarge): .recordTooLarge
            case .closed: .closed
            case .invalidState: .invalidState
            case .abandoned, .broker(.transactionAbortable), .broker(.invalidTxnState),
                .broker(.outOfOrderSequenceNumber), .broker(.unknownProducerId):
                .transactionAborted
            case .partitionsLost, .broker(.illegalGeneration), .broker(.unknownMemberId), .broker(.rebalanceInProgress):
                .partitionsLost
            case .broker(.topicAuthorizationFailed), .broker(.groupAuthorizationFailed),
                .broker(.clusterAuthorizationFailed), .broker(.transactionalIdAuthorizationFailed):
                .authorization
            case .broker(.unknownTopicOrPartition), .broker(.unknownTopicId), .broker(.groupIdNotFound): .notFound
            case .broker(.invalidRecordState): .lockLost
            case .broker(.topicAlreadyExists): .topicExists
            case .broker(.invalidTopicException): .invalidArgument
            case .broker(.offsetOutOfRange), .logTruncated: .offsetOutOfRange
            case .broker(.producerFenced), .broker(.invalidProducerEpoch), .broker(.invalidProducerIdMapping),
                .broker(.fencedInstanceId), .broker(.unreleasedInstanceId):
                .fenced
            case .broker: error.isRetriable ? .unavailable : .rejected
            }
    }
}
