import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas

/// A refusal of which operators have to learn: that of a batch, of a producer's request, or of state beyond a budget.
package struct RefusedWrite: Equatable {
    private static let maximumReasonBytes = 500

    /// nil if the request names no topic, or was not read that far.
    let topic: String?
    let error: ErrorCode
    /// Says why, and quotes no key, value or header.
    let reason: String

    /// - Parameter reason: nil if the error has only one cause.
    package init(topic: String?, error: ErrorCode, reason: String? = nil) {
        self.topic = topic?.clippedForAudit
        self.error = error
        let text = reason ?? Self.reason(for: error)
        self.reason = String(decoding: text.utf8.prefix(Self.maximumReasonBytes), as: UTF8.self)
    }

    /// Returns nil if the batch was accepted, or if its error is a part of normal operation.
    ///
    /// - Parameter expectsResponse: false with acks=0, where the client cannot know that it has to retry.
    init?(outcome: ProducedPartition, topic: String?, expectsResponse: Bool) {
        let reason = outcome.details?.reason
        guard reason != nil || Self.isReported(outcome.error, expectsResponse: expectsResponse) else { return nil }
        self.init(topic: topic, error: outcome.error, reason: reason)
    }

    /// Describes a response that has POLICY_VIOLATION. Returns nil unless its API adds state that has a budget.
    init?(policyViolationIn reply: Reply) {
        switch reply.key {
        case .joinGroup, .syncGroup, .consumerGroupHeartbeat, .shareGroupHeartbeat, .streamsGroupHeartbeat,
            .streamsGroupTopologyDescriptionUpdate, .offsetCommit, .txnOffsetCommit, .alterShareGroupOffsets,
            .shareFetch:
            self.init(topic: nil, error: .policyViolation, reason: StateKind.groups.refusalMessage)
        case .initProducerId, .addOffsetsToTxn:
            self.init(topic: nil, error: .policyViolation)
        // Later versions come from a partition's leader, which reports the producer's batch itself.
        case .addPartitionsToTxn where reply.version < 4:
            self.init(topic: nil, error: .policyViolation)
        default:
            return nil
        }
    }

    /// Describes the outcome of a change of one resource's settings. Returns nil unless a limit of groups has refused it.
    package init?(settingsOf resourceType: Int8, error: ErrorCode) {
        guard resourceType == ConfigurationResource.Kind.group.rawValue, error == .policyViolation else { return nil }
        self.init(
            topic: nil, error: error, reason: "the user or the cluster has reached a limit for settings of groups")
    }

    private static func isReported(_ error: ErrorCode, expectsResponse: Bool) -> Bool {
        switch error {
        case .none, .notLeaderOrFollower, .leaderNotAvailable: false
        // The batches in flight behind any failed one get this error, and their producer sends them again.
        case .outOfOrderSequenceNumber: false
        // Kafka calls it retriable, but a client that builds wrong batches sends the same bytes again.
        case .corruptMessage: true
        default: !error.isRetriable || !expectsResponse
        }
    }

    private static func reason(for error: ErrorCode) -> String {
        switch error {
        case .topicAuthorizationFailed: "the user may not write to the topic"
        case .transactionalIdAuthorizationFailed: "the user may not use the transactional id"
        case .clusterAuthorizationFailed: "the user may not write to any topic"
        case .invalidTopicException: "clients cannot write to an internal topic"
        case .invalidRequiredAcks: "acks is not 0, 1 or all"
        case .corruptMessage: "the batch is corrupt"
        case .messageTooLarge: "the batch is larger than the topic's max.message.bytes"
        case .recordListTooLarge: "the batch is larger than the topic's segment.bytes"
        case .invalidProducerEpoch, .producerFenced: "the producer was replaced, or its transaction has timed out"
        case .invalidTxnState, .transactionAbortable: "the partition is not in an open transaction of the producer"
        case .invalidProducerIdMapping: "the transactional id has expired, or belongs to another producer"
        case .policyViolation: "\(StateKind.transactions.refusalMessage), or the transaction has too many partitions"
        case .unknownTopicOrPartition, .unknownTopicId: "the topic or the partition does not exist"
        case .kafkaStorageError: "the disk is full, or has failed"
        default: "the partition has not accepted the batch"
        }
    }
}
