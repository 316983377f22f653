import MartletClocks
import MartletCollections
import MartletLogging
import MartletMetadata

/// A decision, made from one image of the metadata.
struct Decision {
    /// The records that make the change. They are stored together; empty if nothing changes.
    let records: [MetadataRecord]
    /// Whether the decision fails, even without records, if the log cannot confirm that the image is the newest.
    ///
    /// A response to a client needs that. Otherwise:
    ///
    /// 1. A permission is granted through another broker, while this one is cut off from etcd.
    /// 2. A client revokes it here. This broker's image lacks it, so the decision has no records.
    /// 3. The client is told that the permission is gone, and it stays.
    let needsNewestImage: Bool
    /// Runs once, before the next decision is made. If the records are stored, the shards have been sent the change by then.
    let conclude: (_ isStored: Bool) -> Void
    /// If set, the queue calls it in place of storing the records, and goes on with the next decision.
    var postpone: (() -> Void)?

    init(records: [MetadataRecord], needsNewestImage: Bool = false, conclude: @escaping (_ isStored: Bool) -> Void) {
        self.records = records
        self.needsNewestImage = needsNewestImage
        self.conclude = conclude
    }

    /// Whether the decision holds although the log has failed.
    fileprivate var isIndependentOfLog: Bool { records.isEmpty && !needsNewestImage }
}

/// Makes and stores decisions one after another. Each is made from an image that contains all earlier ones. If another
/// writer's entry is stored first, the decision is made again from the newer image.
///
/// The queue stays short: each connection waits for at most one decision at a time, and so does each shard for its
/// producer IDs.
final class ProposalQueue {
    /// How long a decision waits for earlier ones while changes cannot be stored.
    private static let timeout = Interval.seconds(10)

    private enum Step {
        case decide((ClusterImage) -> Decision, since: MonotonicTime)
        case close(completion: (Bool) -> Void)
    }

    let follower: MetadataFollower
    /// Whether the last attempt to store a change failed, for a reason other than a lack of space.
    private(set) var hasFailed = false
    /// Why the last change that was not stored was not, for clients.
    private(set) var problem = "the metadata cannot be stored"
    private let metadataLog: any MetadataLog
    private let monotonicClock: () -> MonotonicTime
    private let wallClock: () -> WallTime
    private let log = Logger(label: "controller")
    private var waiting = Deque<Step>()
    private var isProposing = false
    /// The log has no entry or snapshot before this offset, as far as this queue has erased them.
    private var erasedEnd: Int64 = 0
    private var isErasing = false

    /// - Parameter metadataLog: the log that `follower` follows already.
    init(
        _ metadataLog: any MetadataLog, _ follower: MetadataFollower, monotonicClock: @escaping () -> MonotonicTime,
        wallClock: @escaping () -> WallTime
    ) {
        self.metadataLog = metadataLog
        self.follower = follower
        self.monotonicClock = monotonicClock
        self.wallClock = wallClock
    }

    /// - Parameter decide: runs when all earlier decisions are concluded. Runs again if another writer's entry is
    ///   stored first.
    func add(_ decide: @escaping (ClusterImage) -> Decision) {
        waiting.append(.decide(decide, since: monotonicClock()))
        proceed()
    }

    /// Closes the log after all decisions that were added before.
    ///
    /// - Parameter completion: receives whether the log was closed cleanly.
    func close(completion: @escaping (Bool) -> Void) {
        waiting.append(.close(completion: completion))
        proceed()
    }

    func writeSnapshotIfDue() {
        let now = wallClock()
        guard follower.failure == nil, !isErasing else { return }
        // While a proposal is under way, the image may not be that of the newest entry.
        if let end = follower.droppedSecretsEnd, end > erasedEnd, !isProposing {
            return eraseHistory(before: end, now: now)
        }
        guard metadataLog.wantsSnapshot(now: now) else { return }
        metadataLog.writeSnapshot(of: follower.image, now: now) { [log] problem in
            guard let problem else { return }
            log.warning("a metadata snapshot could not be written", metadata: ["error": "\(problem)"])
        }
    }

    private func eraseHistory(before end: Int64, now: WallTime) {
        isErasing = true
        metadataLog.eraseHistory(before: end, keeping: follower.image, now: now) { [self] problem in
            isErasing = false
            if let problem {
                log.warning(
                    "old metadata with a mirror's secrets cannot be erased: trying again",
                    metadata: ["error": "\(problem)"])
            } else {
                erasedEnd = end
            }
        }
    }

    private func proceed() {
        while !isProposing, let step = waiting.popFirst() {
            switch step {
            case .decide(let decide, let since):
                if hasFailed, monotonicClock() - since >= ProposalQueue.timeout {
                    // Each attempt may take as long again, and its client has waited long enough.
                    let decision = decide(follower.image)
                    decision.conclude(decision.isIndependentOfLog)
                } else {
                    propose(decide)
                }
            case .close(let completion): close(completion)
            }
        }
    }

    private func close(_ completion: @escaping (Bool) -> Void) {
        metadataLog.close(now: wallClock()) { [log] problem in
            if let problem {
                log.warning("the metadata log could not be closed cleanly", metadata: ["error": "\(problem)"])
            }
            completion(problem == nil)
        }
    }

    private func propose(_ decide: @escaping (ClusterImage) -> Decision) {
        precondition(!isProposing, "a decision is made from an image that has all earlier ones")
        let decision = decide(follower.image)
        guard follower.failure == nil else { return decision.conclude(decision.isIndependentOfLog) }
        if let postpone = decision.postpone { return postpone() }
        isProposing = true
        let records = decision.records.storable(startingAt: follower.image.formatLevel)
        metadataLog.propose(records, behind: follower.newestEntry, now: wallClock()) { [self] outcome in
            isProposing = false
            if outcome == .overtaken {
                propose(decide)
            } else if decision.records.isEmpty {
                decision.conclude(decision.isIndependentOfLog || isConfirmed(outcome))
            } else {
                decision.conclude(isStored(outcome))
            }
            proceed()
        }
    }

    /// Whether a proposal without records has found no fault with the image. A lack of space is none.
    private func isConfirmed(_ outcome: ProposalOutcome) -> Bool {
        guard case .failed(let reason) = outcome else { return true }
        problem = "the metadata cannot be stored: \(reason)"
        return false
    }

    /// Whether the change is stored and applied. Logs any other outcome.
    private func isStored(_ outcome: ProposalOutcome) -> Bool {
        switch outcome {
        case .stored:
            if let failure = follower.failure {
                log.error(
                    "stored metadata cannot be applied: no changes are accepted until a restart",
                    metadata: ["error": "\(failure)"])
            } else if hasFailed {
                log.info("metadata can be stored again")
            }
            hasFailed = follower.failure != nil
            return !hasFailed
        case .refused(let reason):
            problem = "the metadata cannot be stored: \(reason)"
            log.error("no space for a change of the metadata: it was refused", metadata: ["error": "\(reason)"])
        case .failed(let reason):
            problem = "the metadata cannot be stored: \(reason)"
            if !hasFailed {
                log.error(
                    "metadata cannot be stored: the next change tries to repair the log",
                    metadata: ["error": "\(reason)"])
            }
            hasFailed = true
        case .overtaken: preconditionFailure("a decision that was overtaken is made again")
        }
        return false
    }
}
