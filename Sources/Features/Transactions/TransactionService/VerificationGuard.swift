import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletKafkaProtocol
import MartletLogStorage
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletTransactionCoordinator

/// One epoch of a producer in one partition.
struct PartitionProducer: Hashable {
    private let partition: TopicIDPartition
    private let producer: ProducerIDAndEpoch

    init(_ producer: ProducerIDAndEpoch, in hosted: HostedPartition) {
        partition = hosted.key
        self.producer = producer
    }
}

/// Holds back the writes that would open a transaction in a partition of this shard, until the coordinator has
/// confirmed that it will end that transaction there (KIP-890).
///
/// Without it a transaction could hang:
///
/// 1. A producer's batch is delayed in the network.
/// 2. The producer aborts the transaction, and the partition gets the marker.
/// 3. The batch arrives, and opens a transaction in the log of which the coordinator knows nothing.
/// 4. No marker follows, so the last stable offset stays there, and consumers with `read_committed` stall.
///
/// Held writes are only in memory. A crash loses them before they are acknowledged, so their clients retry.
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
        /// The epoch of the coordinator that gets the request. It is nil with version 2, where each marker raises the
        /// producer's epoch, which shows that a confirmation is out of date.
        var coordinatorEpoch: LeaderEpoch?
        /// The held writes, in the order of their arrival.
        var writes: [(Admission) -> Void] = []
        var bytes = 0
        /// Whether a marker with the same producer epoch came meanwhile. See `markerWillBeWritten`.
        var isOvertaken = false

        init(_ hosted: HostedPartition) {
            self.hosted = hosted
            leaderEpoch = hosted.replica.leaderEpoch
        }
    }

    private static let maximumHeldBytes = 64 << 20
    /// An estimate of the bytes that a held write takes besides its records.
    private static let overhead = 512
    private static let timeout = Interval.seconds(4)

    private let verifier: PartitionVerifier
    private let writer: PartitionWriter
    private var verifications: [PartitionProducer: Verification] = [:]
    private var heldBytes = 0

    init(verifier: PartitionVerifier, writer: PartitionWriter) {
        self.verifier = verifier
        self.writer = writer
    }

    /// Lower producer ids are from before a restore. Their coordinators refuse them, so they must always be asked.
    var firstProducerID: Int64 = 0

    /// Whether the producer's transaction is open in the log, so that a write needs no admission.
    func isOpen(_ hosted: HostedPartition, for producer: ProducerIDAndEpoch) -> Bool {
        guard producer.id >= firstProducerID, let known = hosted.log.producer(producer.id) else { return false }
        guard known.epoch == producer.epoch, known.transactionStart != nil else { return false }
        // A write must not overtake those that are held.
        return verifications[PartitionProducer(producer, in: hosted)] == nil
    }

    /// Holds a write until its transaction is verified. The admitted writes of a producer keep their order.
    ///
    /// - Parameters:
    ///   - bytes: the memory that `completion` holds.
    ///   - completion: runs once, after this call has returned, at a point of the tick where batches may be staged.
    func admit(
        _ claim: TransactionClaim, to hosted: HostedPartition, bytes: Int, completion: @escaping (Admission) -> Void
    ) {
        guard heldBytes < Self.maximumHeldBytes else {
            writer.beforeWrites { completion(.undecided(.coordinatorNotAvailable)) }
            return
        }
        let key = PartitionProducer(claim.producer, in: hosted)
        let verification = verifications[key] ?? beginVerification(of: claim, in: hosted)
        verification.writes.append(completion)
        verification.bytes += bytes + Self.overhead
        heldBytes += bytes + Self.overhead
    }

    /// Invalidates a pending verification, because a marker of transaction version 1 is about to be staged.
    ///
    /// 1. The coordinator confirms the partition, and its response is delayed.
    /// 2. The transaction ends, and its marker is written. The producer's epoch stays the same.
    /// 3. The response arrives. If the held batch were admitted now, it would follow the marker and hang.
    func markerWillBeWritten(for producer: ProducerIDAndEpoch, in hosted: HostedPartition) {
        verifications[PartitionProducer(producer, in: hosted)]?.isOvertaken = true
    }

    private func beginVerification(of claim: TransactionClaim, in hosted: HostedPartition) -> Verification {
        let verification = Verification(hosted)
        if claim.version == .one { verification.coordinatorEpoch = verifier.coordinatorEpoch(of: claim) }
        verifications[PartitionProducer(claim.producer, in: hosted)] = verification
        // The writes are admitted and staged in one step, so that no marker can come between.
        let finishBeforeWrites = { [self] (error: ErrorCode) in
            writer.beforeWrites { [self] in finish(verification, of: claim.producer, error: error) }
        }
        let timer = writer.loop.schedule(after: Self.timeout) { finishBeforeWrites(.requestTimedOut) }
        verifier.verify(hosted.id, for: claim) { [writer] error in
            writer.loop.cancel(timer)
            finishBeforeWrites(error)
        }
        return verification
    }

    private func finish(_ verification: Verification, of producer: ProducerIDAndEpoch, error: ErrorCode) {
        let key = PartitionProducer(producer, in: verification.hosted)
        // A response that comes after the timeout must not finish the producer's next verification.
        guard verifications[key] === verification else { return }
        verifications[key] = nil
        heldBytes -= verification.bytes
        let admission: Admission =
            switch error {
            case .none: checkConfirmation(verification, of: producer)
            case .producerFenced: .refused(.invalidProducerEpoch)
            case .invalidProducerIdMapping, .transactionAbortable, .invalidRequest, .policyViolation: .refused(error)
            default: .undecided(error)
            }
        let writes = exchange(&verification.writes, with: [])
        for write in writes { write(admission) }
    }

    /// Admits the writes, unless the transaction that the coordinator has confirmed may have ended already.
    private func checkConfirmation(_ verification: Verification, of producer: ProducerIDAndEpoch) -> Admission {
        let replica = verification.hosted.replica
        // Another leader may have written the marker meanwhile.
        guard replica.isLeader, !replica.isClosed, replica.leaderEpoch == verification.leaderEpoch else {
            return .undecided(.notLeaderOrFollower)
        }
        if let known = replica.log.producer(producer.id) {
            if known.epoch > producer.epoch { return .refused(.invalidProducerEpoch) }
            // 1. Coordinator B replaces A. Neither A nor this broker knows that yet.
            // 2. B ends the transaction. Its marker leaves B's epoch in this log.
            // 3. A late batch arrives, and A confirms the transaction from its memory.
            if let confirmedIn = verification.coordinatorEpoch, confirmedIn.rawValue < known.coordinatorEpoch {
                return .undecided(.notCoordinator)
            }
        }
        return verification.isOvertaken ? .undecided(.concurrentTransactions) : .admitted
    }
}
