import MartletKafkaConnections
import MartletKafkaProtocol

/// Why an operation on a cluster failed.
public struct ClientError: Error, Equatable, Sendable, CustomStringConvertible {
    public enum Code: Equatable, Sendable {
        /// A broker refused, with this code.
        case broker(ErrorCode)
        /// No connection could be made, or it broke before the response came.
        case disconnected
        /// A certificate, the login or the security protocol is wrong.
        case refused
        /// The response did not come in time.
        case timedOut
        /// The partition has no leader that is known.
        case leaderUnavailable
        /// Broker and client share no version of the request, or the version cannot express the request.
        case unsupportedVersion
        /// A broker sent bytes that are no response.
        case malformedResponse
        /// The record or batch is larger than `maxRequestSize`.
        case recordTooLarge
        /// The client was closed first.
        case closed
        /// The record was not sent, since an earlier one could not be written.
        case abandoned
        /// The producer has not initialized transactions yet, or is ending one.
        case invalidState
        /// The group has given the partitions to another member.
        case partitionsLost
        /// The log has lost records before a reader's position, so their offsets may be those of other records now.
        case logTruncated
    }

    public let code: Code
    /// One sentence without a full stop.
    public let message: String
    /// Whether the request may have taken effect anyway: it was sent, and no conclusive response came.
    public private(set) var isInDoubt: Bool
    /// The broker's own words, unchanged; nil if it sent none.
    package private(set) var brokerMessage: String?

    public init(_ code: Code, _ message: String, isInDoubt: Bool = false) {
        self.code = code
        self.message = message
        self.isInDoubt = isInDoubt
    }

    /// An error code that a broker sent, and its own words where it sent some.
    public init(_ error: ErrorCode, _ text: String? = nil, doing what: String) {
        code = .broker(error)
        let text = text == "" ? nil : text
        let words = text.map { $0.hasSuffix(".") ? String($0.dropLast()) : $0 } ?? ClientError.words(for: error)
        message = words.map { "\(what): \($0) (\(error))" } ?? "\(what): \(error)"
        isInDoubt = error == .requestTimedOut || error == .notEnoughReplicasAfterAppend
        brokerMessage = text
    }

    package static func topicDeleted(_ name: String) -> ClientError {
        ClientError(.broker(.unknownTopicId), "topic \(name) was deleted")
    }

    /// A request that got no response.
    init(_ error: RequestError) {
        code =
            switch error.code {
            case .disconnected: .disconnected
            case .refused: .refused
            case .timedOut: .timedOut
            case .unsupportedVersion: .unsupportedVersion
            case .closed: .closed
            }
        message = error.message
        isInDoubt = error.isInDoubt
    }

    /// The same error of something that may have been done.
    var inDoubt: ClientError { ClientError(code, message, isInDoubt: true) }

    /// Explanations of common error codes, for responses without a message.
    private static func words(for error: ErrorCode) -> String? {
        switch error {
        case .unknownTopicOrPartition: "there is no such topic or partition"
        case .leaderNotAvailable: "the partition has no leader now"
        case .offsetOutOfRange: "the offset is not in the log"
        case .messageTooLarge: "the batch is larger than the topic allows"
        case .invalidTopicException: "that is not a name for a topic"
        case .topicAuthorizationFailed, .clusterAuthorizationFailed: "it is not allowed"
        case .topicAlreadyExists: "it exists already"
        case .notEnoughReplicas, .notEnoughReplicasAfterAppend: "too few replicas are in sync"
        case .corruptMessage: "the data is damaged"
        case .kafkaStorageError: "the broker's disk is full, or its disk or bucket fails"
        case .invalidTimestamp: "the timestamp is not one that the topic takes"
        case .groupIdNotFound: "there is no such group"
        case .nonEmptyGroup: "it has members"
        case .groupSubscribedToTopic: "a member reads the topic"
        case .invalidGroupId: "that is not a name for a group"
        case .groupMaxSizeReached: "it has as many members as it may have"
        case .inconsistentGroupProtocol: "its members share no way to assign partitions"
        case .fencedInstanceId: "another member has the same instance id"
        case .groupAuthorizationFailed, .transactionalIdAuthorizationFailed: "it is not allowed"
        case .coordinatorNotAvailable: "it has no coordinator now"
        case .coordinatorLoadInProgress: "the coordinator is still reading its log"
        case .producerFenced, .invalidProducerEpoch: "the producer was fenced"
        case .invalidTxnState: "the transaction is not open"
        case .invalidTransactionTimeout: "the timeout is longer than the broker's transaction.max.timeout.ms"
        case .transactionalIdNotFound: "there is no such id"
        default: nil
        }
    }

    /// Whether the same may work a little later.
    public var isRetriable: Bool {
        switch code {
        // The next heartbeat brings the new epoch.
        case .broker(let error): error.isRetriable || error == .staleMemberEpoch
        case .disconnected, .timedOut, .leaderUnavailable: true
        case .refused, .unsupportedVersion, .malformedResponse, .recordTooLarge, .closed, .abandoned, .invalidState,
            .partitionsLost, .logTruncated:
            false
        }
    }

    /// Whether it is about reaching a broker, and none has refused anything.
    public var isOfConnection: Bool { code == .disconnected || code == .timedOut }

    public var description: String { message }
}

extension ClientError {
    /// A response that does not say what became of `subject`.
    package static func leftOut(_ subject: String) -> ClientError {
        ClientError(.malformedResponse, "the response leaves out \(subject)")
    }
}
