import BrokerCore
import Bytes
import Coordination
import KafkaProtocol
import LogStorage
import Partitions
import Replication
import Runtime
import TransactionCoordinator

/// One epoch of a producer in one partition.
struct PartitionProducer: Hashable {
    private let partition: PartitionKey
    private let producer: ProducerIDAndEpoch

    init(_ hosted: HostedPartition, _ producer: ProducerIDAndEpoch) {
        (partition, self.producer) = (hosted.key, producer)
    }
}

/// Holds back the writes that would open a transaction in a partition of this shard, until the coordinator has
/// confirmed that it will end that transaction there. Otherwise the transaction would hang (KIP-890).
final class VerificationGuard {
    enum Admission: Equatable {
        /// The write has to be staged at once.
        case admitted
        /// The write does not belong to an ongoing transaction.
        case refused(ErrorCode)
        /// The client has to try again; the error says why nothing is known.
        case undecided(ErrorCode)
    }

    /// A pending request to a coordinator.
    private final class Verification {
        let hosted: HostedPartition
        let leaderEpoch: LeaderEpoch
        /// The epoch of the coordinator that gets the request; nil with version 2, where the producer's epoch protects.
        var coordinatorEpoch: LeaderEpoch?
        /// In the order of their arrival.
        var writes: [(Admission) -> Void] = []
        var bytes = 0
        /// Whether a marker of the same epoch came meanwhile: the response may be about the transaction that it has ended.
        var isOvertaken = false

        init(_ hosted: HostedPartition) { (self.hosted, leaderEpoch) = (hosted, hosted.replica.leaderEpoch) }
    }

    private static let maximumHeldBytes = 64 << 20
    /// About what a write takes besides its records while it waits.
    private static let overhead = 512

    private let verifier: PartitionVerifier
    private let writer: PartitionWriter
    private var verifications: [PartitionProducer: Verification] = [:]
    private var heldBytes = 0

    init(_ verifier: PartitionVerifier, _ writer: PartitionWriter) { (self.verifier, self.writer) = (verifier, writer) }

    /// Whether the producer's transaction is open in the log, so that a write needs no admission.
    func isOpen(_ hosted: HostedPartition, for producer: ProducerIDAndEpoch) -> Bool {
        guard let known = hosted.log.producer(producer.id) else { return false }
        return known.epoch == producer.epoch && known.transactionStart != nil
            && verifications[PartitionProducer(hosted, producer)] == nil
    }

    /// Calls `write` once, after this call has returned and where batches may be staged. The admitted writes of a
    /// producer keep their order.
    ///
    /// - Parameter bytes: the memory that `write` holds.
    func admit(
        _ claim: TransactionClaim, to hosted: HostedPartition, bytes: Int, _ write: @escaping (Admission) -> Void
    ) {
        guard heldBytes < VerificationGuard.maximumHeldBytes else {
            return writer.beforeWrites { write(.undecided(.coordinatorNotAvailable)) }
        }
        let verification = verifications[PartitionProducer(hosted, claim.producer)] ?? begin(claim, hosted)
        verification.writes.append(write)
        verification.bytes += bytes + VerificationGuard.overhead
        heldBytes += bytes + VerificationGuard.overhead
    }

    /// A marker that leaves the producer's epoch as it is was staged. Against other markers the epoch protects.
    func ended(_ producer: ProducerIDAndEpoch, in hosted: HostedPartition) {
        verifications[PartitionProducer(hosted, producer)]?.isOvertaken = true
    }

    private func begin(_ claim: TransactionClaim, _ hosted: HostedPartition) -> Verification {
        let verification = Verification(hosted)
        if claim.version == .one { verification.coordinatorEpoch = verifier.coordinatorEpoch(of: claim) }
        verifications[PartitionProducer(hosted, claim.producer)] = verification
        let finish = { [self] (error: ErrorCode) in
            writer.beforeWrites { [self] in self.finish(verification, of: claim.producer, error) }
        }
        let timer = writer.loop.schedule(after: .seconds(4)) { finish(.requestTimedOut) }
        verifier.verify(hosted.id, claim) { [writer] error in
            writer.loop.cancel(timer)
            finish(error)
        }
        return verification
    }

    private func finish(_ verification: Verification, of producer: ProducerIDAndEpoch, _ error: ErrorCode) {
        let key = PartitionProducer(verification.hosted, producer)
        guard verifications[key] === verification else { return }
        verifications[key] = nil
        heldBytes -= verification.bytes
        let admission = judge(verification, of: producer, error)
        for write in exchange(&verification.writes, with: []) { write(admission) }
    }

    private func judge(_ verification: Verification, of producer: ProducerIDAndEpoch, _ error: ErrorCode) -> Admission {
        switch error {
        case .none: break
        case .producerFenced: return .refused(.invalidProducerEpoch)
        case .invalidProducerIdMapping, .transactionAbortable, .invalidRequest, .policyViolation: return .refused(error)
        default: return .undecided(error)
        }
        let replica = verification.hosted.replica
        // Another leader may have written the marker meanwhile.
        guard replica.isLeader, !replica.isClosed, replica.leaderEpoch == verification.leaderEpoch else {
            return .undecided(.notLeaderOrFollower)
        }
        if let known = replica.log.producer(producer.id) {
            if known.epoch > producer.epoch { return .refused(.invalidProducerEpoch) }
            // A coordinator that was replaced may speak of a transaction that its successor has ended.
            if let asked = verification.coordinatorEpoch, asked.rawValue < known.coordinatorEpoch {
                return .undecided(.notCoordinator)
            }
        }
        return verification.isOvertaken ? .undecided(.concurrentTransactions) : .admitted
    }
}
