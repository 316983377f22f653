import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// Decides on changes of metadata, one after another.
package protocol DecisionMaker: AnyObject {
    /// Makes a decision, and replies when all shards have applied it. The decision is made again if another change of
    /// the metadata is stored first. With a limit, the decision calls its last argument before it creates or removes
    /// that many partitions, and the reply tells the client how long to pause. With an announcer, a change is stored only
    /// after it was announced.
    func decide<Response: ChangeResponse>(
        within limit: MutationLimit?, announcer: ChangeAuditor.Announcer?,
        _ decision:
            @escaping (Controller, inout ProcessRandomNumberGenerator, (Int) -> Bool) -> ControllerResult<Response>,
        reply: @escaping @Sendable (Response, ProposedChange) -> Void)

    /// The same for a decision whose reply is no response of Kafka's protocol. The reply is nil if the change was not
    /// stored, or if nothing had to change according to metadata that may be stale.
    func decide<Reply>(
        announcer: ChangeAuditor.Announcer?,
        _ decision: @escaping (Controller, inout ProcessRandomNumberGenerator) -> ControllerResult<Reply>,
        reply: @escaping @Sendable (Reply?, ProposedChange) -> Void)
}

/// The effect of a decision on the metadata.
package struct ProposedChange: Sendable {
    /// The metadata before the change.
    let base: ClusterImage
    let records: [MetadataRecord]
    /// If false, the records may have been stored all the same, as when etcd's response was lost.
    package let isConfirmed: Bool

    package init(base: ClusterImage, records: [MetadataRecord], isConfirmed: Bool) {
        self.base = base
        self.records = records
        self.isConfirmed = isConfirmed
    }

    var auditTexts: [String] { records.compactMap { $0.auditText(over: base) } }
}

/// A response to a request that changes metadata.
package protocol ChangeResponse: ThrottledResponse {
    /// Replaces each success by an error, because the change could not be stored.
    ///
    /// - Parameter reason: the error message for clients.
    mutating func notStored(because reason: String)
}

private let storageError = ErrorCode.kafkaStorageError

extension Array where Element: Outcome {
    fileprivate mutating func failSuccesses(because reason: String) {
        for index in indices where self[index].errorCode == .none {
            self[index].errorCode = storageError
            self[index].errorMessage = reason
        }
    }
}

extension CreateAclsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { results.failSuccesses(because: reason) }
}

extension DeleteAclsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { filterResults.failSuccesses(because: reason) }
}

extension CreateTopicsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        for index in topics.indices where topics[index].errorCode == .none {
            topics[index] = CreatableTopicResult(
                name: topics[index].name, errorCode: storageError, errorMessage: reason)
        }
    }
}

extension DeleteTopicsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { responses.failSuccesses(because: reason) }
}

extension CreatePartitionsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { results.failSuccesses(because: reason) }
}

extension AlterConfigsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { responses.failSuccesses(because: reason) }
}

extension IncrementalAlterConfigsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { responses.failSuccesses(because: reason) }
}

extension ElectLeadersResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        for topic in replicaElectionResults.indices {
            replicaElectionResults[topic].partitionResult.failSuccesses(because: reason)
        }
    }
}

extension AlterPartitionReassignmentsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        errorCode = storageError
        errorMessage = reason
    }
}

extension AlterClientQuotasResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { entries.failSuccesses(because: reason) }
}

extension UpdateFeaturesResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        errorCode = storageError
        errorMessage = reason
        results = []
    }
}

extension UnregisterBrokerResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        errorCode = storageError
        errorMessage = reason
    }
}

extension AlterDemotionResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        errorCode = storageError
        errorMessage = reason
    }
}

extension AlterUserScramCredentialsResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { results.failSuccesses(because: reason) }
}

extension CreateDelegationTokenResponse: ChangeResponse {
    package mutating func notStored(because reason: String) {
        errorCode = storageError
        hmac = []
    }
}

extension RenewDelegationTokenResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { errorCode = storageError }
}

extension ExpireDelegationTokenResponse: ChangeResponse {
    package mutating func notStored(because reason: String) { errorCode = storageError }
}
