import MartletBrokerCore
import MartletBytes
import MartletLogStorage
import MartletRuntime
import MartletScrubbing

/// Checks one replica: the batches that it had at the beginning, then its derived files, and then whatever was repaired.
///
/// Damaged batches are repaired while the check goes on. A bad file makes it wait until the log has been recovered.
final class ReplicaScrub {
    /// What has happened to one step so far.
    private struct Attempts {
        var busy = 0
        /// How often each file was found to be bad.
        var badFiles: [String: Int] = [:]
    }

    private typealias Step<Value> = (@escaping (Result<Value, ScrubFailure>) -> Void) -> Void

    private static let maximumConfirmations = 100
    private static let maximumBusyAttempts = 300

    let key: TopicIDPartition
    private let replicas: LocalReplicas
    private let rate: ScrubRate
    private let startOffset: Int64
    /// nil until the log has been described.
    private var plan: SlicePlan?
    private var digest = LogDigest(of: 0..<0)
    /// nil once the check has ended, or was cancelled.
    private var completion: ((Result<LogDigest, ScrubFailure>) -> Void)?
    private(set) var readBytes: Int64 = 0
    /// The offsets that were damaged at some time during the check.
    private var damage: [Range<Int64>] = []
    /// How often they were read again.
    private var confirmations = 0
    /// The offsets that were still damaged when the check ended.
    private(set) var remainingDamage: [Range<Int64>] = []

    init(of key: TopicIDPartition, from startOffset: Int64 = 0, rate: ScrubRate, replicas: LocalReplicas) {
        self.key = key
        self.startOffset = startOffset
        self.rate = rate
        self.replicas = replicas
    }

    /// Everything before this offset has been read.
    var offset: Int64 { plan.map { $0.firstUnreadOffset ?? digest.offsets.upperBound } ?? startOffset }

    /// `completion` is never called at once.
    func start(completion: @escaping (Result<LogDigest, ScrubFailure>) -> Void) {
        self.completion = completion
        replicas.loop.scheduleInLaterTick { [self] in describe(onSuccess: readAll) }
    }

    func cancel() { completion = nil }

    private func readAll(of facts: LocalReplicas.Facts) {
        damage = facts.corruptOffsets
        if !damage.isEmpty { replicas.repair(key) }
        digest = LogDigest(of: facts.offsets)
        readBatches(within: [startOffset..<Int64.max], of: facts) { [self] in
            read(.derivedFiles) { [self] _ in confirmRepairs() }
        }
    }

    /// Reads the damaged offsets again once the repairs have ended. Otherwise:
    ///
    /// 1. The check finds two damaged batches.
    /// 2. The first one is repaired. That moves the second one within its file, so the log forgets it.
    /// 3. The replica passes for intact.
    private func confirmRepairs() {
        guard !damage.isEmpty else { return end(.success(digest)) }
        guard confirmations < Self.maximumConfirmations else { return end(.failure(.unreadable("its damage returns"))) }
        confirmations += 1
        replicas.waitForRepair(of: key) { [self] in
            describe { [self] facts in
                remainingDamage = facts.corruptOffsets
                damage = damage.coalesced
                let knownCount = damage.count
                readBatches(within: damage, of: facts) { [self] in
                    if damage.count > knownCount { confirmRepairs() } else { end(.success(digest)) }
                }
            }
        }
    }

    private func describe(onSuccess: @escaping (LocalReplicas.Facts) -> Void) {
        attempt({ [self] in replicas.describe(key, completion: $0) }, onSuccess: onSuccess)
    }

    private func readBatches(
        within ranges: [Range<Int64>], of facts: LocalReplicas.Facts, onSuccess: @escaping () -> Void
    ) {
        plan = SlicePlan(segments: facts.segments, within: ranges, sliceBytes: rate.sliceBytes)
        if plan?.isFinished == true { return onSuccess() }
        for _ in 0..<rate.concurrentReads { readNextSlice(afterLast: onSuccess) }
    }

    private func readNextSlice(afterLast: @escaping () -> Void) {
        let next = plan?.begin()
        guard let slice = next else { return }
        read(.batches(slice, digestOffsets: digest.offsets)) { [self] reading in
            if confirmations == 0 { digest.add(reading.digest) }
            damage += reading.damagedOffsets
            plan?.finish(slice, at: reading.endOffset)
            if plan?.isFinished == true { afterLast() } else { readNextSlice(afterLast: afterLast) }
        }
    }

    /// Reads, and then pauses as the rate demands.
    private func read(_ target: ScrubTarget, onSuccess: @escaping (ScrubReading) -> Void) {
        let loop = replicas.loop
        let startTime = loop.now
        let step: Step<ScrubReading> = { [self] in replicas.scrub(target, of: key, completion: $0) }
        attempt(step) { [self] reading in
            readBytes += reading.bytes
            let pause = rate.pause(afterReading: reading.bytes, in: loop.now - startTime)
            guard pause > .zero else { return onSuccess(reading) }
            loop.schedule(after: pause) { onSuccess(reading) }
        }
    }

    /// Repeats a step until it succeeds, or ends the check.
    private func attempt<Value>(
        _ step: @escaping Step<Value>, after earlier: Attempts = Attempts(), onSuccess: @escaping (Value) -> Void
    ) {
        guard completion != nil else { return }
        guard replicas.state(of: key) != nil else { return end(.failure(.unreadable("the replica was removed"))) }
        step { [self] result in
            guard completion != nil else { return }
            var attempts = earlier
            switch result {
            case .success(let value): return onSuccess(value)
            case .failure(.busy) where attempts.busy < Self.maximumBusyAttempts: attempts.busy += 1
            case .failure(.badFile(let file, let offset)) where attempts.badFiles[file, default: 0] < 2:
                // The first time, a sync may have been writing the file. The third time, recovery has not helped.
                attempts.badFiles[file, default: 0] += 1
                if attempts.badFiles[file] == 2 { replicas.report(badFile: file, at: offset, of: key) }
            case .failure(let failure): return end(.failure(failure))
            }
            replicas.waitForRepair(of: key) { [self] in attempt(step, after: attempts, onSuccess: onSuccess) }
        }
    }

    private func end(_ result: Result<LogDigest, ScrubFailure>) { completion.take()?(result) }
}

extension ScrubFailure {
    /// Why a replica could not be checked.
    var reason: String {
        switch self {
        case .busy: "its log was not available in time"
        case .badFile(let name, _): "\(name) is missing or damaged, and was not rebuilt"
        case .unreadable(let reason): reason
        }
    }
}
