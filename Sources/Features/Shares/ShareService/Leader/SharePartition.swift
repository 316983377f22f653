import MartletBrokerCore
import MartletBugInjection
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletReplication
import MartletRuntime
import MartletShareDelivery

/// One partition for one share group, at its leader.
///
/// It joins three cores to the log and the event loop: `InFlightRecords` has the deliveries, `ShareContenders` the
/// members and their waiting fetches, and `ShareStateStorage` the claim and the writes. It is closed when the lead or
/// the claim is lost, or when it is idle; the next fetch makes a new one.
final class SharePartition: PartitionSubscriber {
    static let noLocks = ShareError(
        .invalidRecordState, message: "The locks of this partition have ended: it was idle, or has a new leader.")
    /// A fetch without a session checks the claim if the last write is older than this.
    private static let claimCheckInterval = Interval.seconds(2)
    /// How often a state with delays is written while it has no members: while due records pile up, and otherwise.
    private static let overdueWriteInterval = Interval.seconds(10)
    private static let idleWriteInterval = Interval.seconds(300)

    let group: Name
    let hosted: HostedPartition
    let environment: ShareEnvironment
    /// The user against whose share of the shard's partitions this one counts.
    let opener: StateOwner
    private(set) var rules: ShareRules
    /// The deliveries, while `storage` is in the state `claimed`.
    private(set) var records: InFlightRecords?
    var storage = Storage()
    var keyMemory: MemoryAccount
    var cacheMemory: MemoryAccount
    var subscriberIndex = 0
    /// How many fetches of workers without a session have come.
    private(set) var sessionlessFetchCount = 0
    /// The size of the last batch that was read, to estimate how many bytes the next fetch needs.
    var lastBatch = (bytes: 1 << 10, records: 1)
    /// Set while available records are being downloaded from the bucket. To wake a fetch for them would only make it wait
    /// again. Any change clears it.
    var awaitsDownload = false
    /// The batches from the group's next offset to this one are known to ask for no delay.
    var undelayedEnd: Int64 = 0
    /// How many records without a timestamp were scheduled at the last sweep; nil if the stored count may be another.
    var untimedScheduledCount: Int64? = 0
    /// The user of the last fetch.
    private(set) var lastWorker: ActingUser?
    let gapFinder = GapFinder()
    private var contenders = ShareContenders<ShareFetchID>()
    private let deadLetterWriter = DeadLetterWriter()
    private let scanners = LogScan.Purpose.allCases.map(LogScanner.init)
    /// The part of `InFlightRecords.deletedCount` that the metrics have, or that an earlier leader has reported.
    private var reportedDeletedCount: Int64 = 0
    /// Runs until the next lock or pause ends, or the next record is due.
    private var timer: (deadline: MonotonicTime, token: DeadlineToken)?

    init(group: Name, hosted: HostedPartition, opener: StateOwner, environment: ShareEnvironment) {
        self.group = group
        self.hosted = hosted
        self.opener = opener
        self.environment = environment
        rules = environment.settings.rules(of: group)
        keyMemory = MemoryAccount(budget: environment.view.context.budgets.queues)
        cacheMemory = MemoryAccount(budget: environment.view.context.budgets.caches)
        hosted.replica.consumers.subscribe(self)
    }

    /// Adjacent ranges merge only if their locks or pauses end at the same time, so a finer clock would leave more ranges.
    var now: MonotonicTime { environment.loop.now.startOfMillisecond }
    var wall: WallTime { environment.loop.systemTime }
    var isClosed: Bool { storage.state == .closed }
    var hasMembers: Bool { !contenders.isEmpty }
    var hasWaitingFetches: Bool { !contenders.waitingFetches.isEmpty }
    /// Nil if the group drops its dead records.
    var deadLetterTopic: String? { findDeadLetterTopic(of: group.text, setting: rules.chosenDeadLetterTopic) }
    /// The offset below which the group may read.
    var readableEnd: Int64 { rules.readsCommitted ? hosted.replica.lastStableOffset : hosted.replica.highWatermark }

    /// Returns the state, and what only the leader knows: who holds locks, and why records or dead letters wait.
    func describe() -> ShareStateResult {
        // A reset to the reported start offset would otherwise repeat the scheduled jobs that were finished since the last sweep.
        if records?.hasDeferredRecords == true { changeRecords { $0.refreshReports(wall: wall) } }
        var result = ShareStateResult(state: snapshot)
        result.deadLetterProblem = deadLetterWriter.problem
        result.deliveryProblem = deliveryProblem(of: result.state)
        for range in records?.ranges ?? [] {
            guard case .acquired(let member, let lockEnd) = range.state else { continue }
            let holder = ShareStateResponse.Holder(
                memberId: member.text, firstOffset: range.offsets.lowerBound, lastOffset: range.offsets.upperBound - 1,
                deliveryCount: range.deliveries, remainingMs: max((lockEnd - now).milliseconds, 0))
            result.holders.append(holder)
        }
        return result
    }

    private func deliveryProblem(of state: SharePartitionValue?) -> String? {
        if storage.isFailing, let state {
            return "its state of \(state.payload.count) bytes cannot be stored; "
                + "check the replicas and the max.message.bytes of __consumer_offsets"
        }
        return scanners.lazy.compactMap(\.problem).first ?? records?.reachedLimit(now: now)
    }

    // MARK: Fetching

    /// Counts the member among the contenders, and claims the state or checks the claim if that is due.
    ///
    /// The claim is checked before a new member gets records:
    ///
    /// 1. The last member leaves, and the state stays loaded here.
    /// 2. The group is reset, and the coordinator's notification is lost.
    /// 3. A member joins. Without the check it would get records from the old position.
    func registerFetch(by member: ShareMember, as user: ActingUser, hasNewPartitions: Bool) {
        lastWorker = user
        let isClaimInDoubt: Bool
        if let session = member.session {
            let isNewMember = contenders.register(member.id, session: session, now: now)
            isClaimInDoubt = isNewMember || hasNewPartitions
        } else {
            sessionlessFetchCount += 1
            // All workers without a session count as one member.
            let isNewMember = contenders.register("", session: 0, now: now)
            isClaimInDoubt = isNewMember || now - storage.lastWriteTime > Self.claimCheckInterval
        }
        if records == nil {
            claim(creating: member.isSessionless ? .group : .position)
        } else if isClaimInDoubt {
            checkClaim()
        }
    }

    /// Begins an acquisition, or returns nil while the state is not loaded or cannot be stored.
    func beginAcquisition(by member: Name, demand: Acquisition.Demand) -> Acquisition? {
        guard let records, !storage.isFailing else { return nil }
        return contenders.beginAcquisition(
            by: member, demand: demand, of: records, below: readableEnd, now: now, rules: rules)
    }

    /// Completes with true when the records may be sent. Otherwise it withdraws them, and completes with false.
    ///
    /// The claim may have ended in two ways. Another replica may lead. Or the group was reset: a worker without a
    /// session may have come just after the check that the group is not in use.
    ///
    /// In an ordered group the check has another use. Its write has these locks, and the outcomes of the records before these in
    /// their keys. Without it a crash could give a key to a second worker.
    func confirm(_ acquisition: Acquisition, for member: ShareMember, completion: @escaping (Bool) -> Void) {
        let route = environment.topics[hosted.topicID]?.route(hosted.id.partition)
        let isOnlyReplica = route?.state.replicas.count == 1
        if !isOnlyReplica || member.isSessionless || rules.deferral.isOrdered { checkClaim() }
        waitUntilClaimIsChecked { [self] error in
            if error == .none {
                environment.counts.addDeliveries(of: acquisition)
            } else {
                withdraw(acquisition)
            }
            completion(error == .none)
        }
    }

    /// Checks the locks and the claim once more, for records that a fetch has kept while it waited for others. Meanwhile
    /// another leader may have delivered and finished them. If it completes with false, they are withdrawn.
    func confirmAgain(_ acquisitions: [Acquisition], completion: @escaping (Bool) -> Void) {
        checkClaim()
        waitUntilClaimIsChecked { [self] error in
            let isConfirmed = error == .none && acquisitions.allSatisfy { records?.holds($0) == true }
            if !isConfirmed { acquisitions.forEach(withdraw) }
            completion(isConfirmed)
        }
    }

    /// Whether a fetch would only have to wait again, although records are available.
    private var isFetchUseless: Bool { awaitsDownload || gapFinder.isSearching }

    /// Whether a fetch that waited here would be woken at once.
    var hasAvailableRecords: Bool {
        guard let records, !isFetchUseless else { return false }
        return records.availableCount(below: readableEnd, now: now) > 0
    }

    /// Lets a fetch wait for records. A closed partition wakes it, so that it finds the successor or an error.
    func wait(_ fetch: ShareFetchID, of member: Name) {
        guard !isClosed else {
            environment.wake(fetch)
            return
        }
        contenders.wait(fetch, of: member)
        wakeFetches()
    }

    /// Removes a waiting fetch. If it was woken for records that it has not taken, another is woken.
    func endWait(_ fetch: ShareFetchID) {
        contenders.endWait(fetch)
        wakeFetches()
    }

    func wakeAllFetches() {
        for fetch in contenders.waitingFetches { environment.wake(fetch) }
    }

    private func wakeFetches() {
        guard let records, !storage.isFailing, !isFetchUseless else { return }
        let fetches = contenders.wake(for: records, below: readableEnd, now: now, rules: rules)
        for fetch in fetches { environment.wake(fetch) }
    }

    // MARK: Changing the records

    /// Applies acknowledgements at once, and completes when they are stored.
    ///
    /// - Parameter recordKeys: the keys of the records that are to be redelivered, by their offsets.
    func acknowledge(
        _ runs: [AcknowledgementRun], by member: Name, recordKeys: [Int64: KeyHash] = [:],
        completion: @escaping (ShareError?) -> Void
    ) {
        guard records != nil else { return completion(Self.noLocks) }
        do {
            try records?.acknowledge(runs, by: member, recordKeys: recordKeys, now: now, rules: rules)
        } catch {
            return completion(error)
        }
        recordsDidChange()
        if PlantedBug.acceptAcknowledgedBeforeStored.isOn { return completion(nil) }
        waitUntilStored { error in
            guard error != .none else { return completion(nil) }
            completion(ShareError(error, message: "It is not known whether the acknowledgements are stored."))
        }
    }

    /// Takes back an acquisition that was not sent to its member.
    func withdraw(_ acquisition: Acquisition) {
        changeRecords { $0.withdraw(acquisition, now: now) }
    }

    /// Releases the records of a member whose session has ended. See `InFlightRecords.release`.
    func release(heldBy member: ShareMember, mayStillWork: Bool) {
        guard let session = member.session, !contenders.isSuperseded(session: session, of: member.id) else { return }
        contenders.remove(member.id)
        changeRecords { $0.release(heldBy: member.id, mayStillWork: mayStillWork, now: now, rules: rules) }
    }

    /// Gives the records a scan, of which they keep as much as the budget for caches allows.
    func apply(_ scan: LogScan, for purpose: LogScan.Purpose) {
        let size = cacheSize
        changeRecords { records in
            records.limitCaches(to: size)
            records.apply(scan, for: purpose)
        }
        countCaches()
    }

    var cacheSize: CacheSize { cacheMemory.hasRoomToDouble ? .full : .reduced }

    private func countCaches() { cacheMemory.resize(to: records?.cacheBytes ?? 0) }

    /// Changes the records, if they are loaded, and acts on the change.
    func changeRecords(_ change: (inout InFlightRecords) -> Void) {
        guard records != nil else { return }
        changeRecordsQuietly(change)
        recordsDidChange()
    }

    /// Makes one of many changes, after the last of which the caller has to call `recordsDidChange`.
    func changeRecordsQuietly(_ change: (inout InFlightRecords) -> Void) {
        // They are moved out and back, since a second reference would make the change copy all ranges.
        guard var changed = records.take() else { return }
        change(&changed)
        keyMemory.resize(to: changed.keyBytes)
        records = consume changed
    }

    /// Lets each part that depends on the records look at them again. Each does nothing if nothing concerns it.
    func recordsDidChange() {
        // First, since it changes the records further.
        advanceRecords()
        reportDeletedRecords()
        writeDeadLetters()
        storeChanges()
        awaitsDownload = false
        wakeFetches()
        scanIfNeeded()
        scheduleTimer()
    }

    /// Admits deferred records, passes markers, and finishes the records that were deleted from the log or are dead and need no letter.
    ///
    /// Any change can leave such records: one that was deleted while it was locked is skipped only after its release.
    /// And each record that is finished may admit the next of its key.
    private func advanceRecords() {
        let logStartOffset = hosted.log.logStartOffset
        let empty = rules.readsCommitted ? hosted.log.emptyOffsets(highWatermark: hosted.replica.highWatermark) : []
        let skipped = SkippedOffsets(environment.view.image.remote.skippedOffsets(of: hosted.key)).adding(empty)
        let needsNoLetters = rules.chosenDeadLetterTopic == "" && deadLetterWriter.state == .idle
        if needsNoLetters { deadLetterWriter.forgetProblem() }
        let deferralRules = deferralRules
        changeRecordsQuietly { records in
            records.adopt(deferralRules)
            if deferralRules.isOrdered { records.maximumKeyBytes = keyMemory.maximumBytes }
            records.noteCompaction(below: hosted.log.cleanedOffset)
            var hasFinishedRecords = true
            while hasFinishedRecords {
                records.admitRecords(now: now, wall: wall, localStartOffset: hosted.log.localStartOffset, rules: rules)
                let revision = records.revision
                records.skipDeleted(below: logStartOffset, skipped: skipped)
                records.skipNextOffsets(among: empty)
                if needsNoLetters, let reason = records.firstDeadReason {
                    warnIfUndelivered(reason)
                    records.archive(0..<Int64.max)
                }
                hasFinishedRecords = records.revision != revision
            }
        }
    }

    private var deferralRules: DeferralRules {
        var deferral = rules.deferral
        deferral.storesLongPauses = environment.view.image.formatLevel.hasLongSharePauses
        deferral.storesKeyDetails = environment.view.image.formatLevel.hasShareKeyDetails
        guard deferral.needsScan, let topic = environment.topics[hosted.topicID] else { return deferral }
        return deferral.applied(to: topic.configuration)
    }

    /// No worker has seen such a record, so without a dead letter nobody else would know why it is gone.
    private func warnIfUndelivered(_ reason: DeadReason) {
        guard reason.isBeforeDelivery else { return }
        warn(
            "a share group without a dead-letter topic gives up a record that it has not delivered",
            reason: reason.message)
    }

    private func reportDeletedRecords() {
        guard let count = records?.deletedCount, count != reportedDeletedCount else { return }
        environment.counts.deleted &+= count &- reportedDeletedCount
        reportedDeletedCount = count
        warn("a share group has lost unfinished records", reason: "they were deleted from the log")
    }

    private func writeDeadLetters() {
        guard deadLetterWriter.state == .idle, records?.firstDeadReason != nil, let deadLetterTopic else { return }
        deadLetterWriter.writeNextBatch(of: self, to: deadLetterTopic)
    }

    private func scanIfNeeded() {
        guard rules.deferral.needsScan || records?.hasDeferredRecords == true else { return }
        for scanner in scanners { scanner.scanIfNeeded(self) }
    }

    /// Sets the timer to the next end of a lock or a pause, or to the next due time. A timer that is too early is left to
    /// run out.
    private func scheduleTimer() {
        var deadline = records?.nextDeadline(after: now)
        // A later time is left to `sweep`, since the wall clock may jump meanwhile.
        if let due = records?.nextDueTime(after: wall), due <= wall + .seconds(2) {
            deadline = min(deadline ?? .distantFuture, now + (due - wall))
        }
        guard let deadline else { return }
        if let timer {
            guard deadline < timer.deadline else { return }
            environment.loop.cancel(timer.token)
        }
        let delay = max(deadline - now, .milliseconds(1))
        let token = environment.loop.schedule(after: delay) { [self] in timerEnded() }
        timer = (deadline, token)
    }

    private func timerEnded() {
        timer = nil
        changeRecords { records in
            let expired = records.expireLocks(now: now, rules: rules)
            environment.counts.expiredLocks += expired
        }
    }

    func warn(_ message: String, reason: String) {
        environment.log.warning(
            message, at: now, metadata: ["group": "\(group)", "partition": "\(hosted.id)", "reason": "\(reason)"])
    }

    // MARK: Lifecycle

    func beginDeliveries(of claimed: InFlightRecords) {
        records = claimed
        if claimed.firstDueTime != nil { rules.deferral.hasMetDelay = true }
        reportedDeletedCount = claimed.deletedCount
        recordsDidChange()
    }

    func endDeliveries() {
        records = nil
        keyMemory.resize(to: 0)
        cacheMemory.resize(to: 0)
        hosted.replica.consumers.unsubscribe(self)
        if let timer = timer.take() { environment.loop.cancel(timer.token) }
        wakeAllFetches()
    }

    func settingsChanged() {
        let hasMetDelay = rules.deferral.hasMetDelay
        rules = environment.settings.rules(of: group)
        rules.deferral.hasMetDelay = hasMetDelay
        recordsDidChange()
    }

    /// Leaves all new records to the scans, until the partition is closed.
    func beginScanningForDelays() {
        rules.deferral.hasMetDelay = true
        recordsDidChange()
    }

    func partitionMoved(bytes: Int) {
        let hasLogStartMoved = bytes == 0
        if hasLogStartMoved {
            recordsDidChange()
        } else {
            awaitsDownload = false
            wakeFetches()
            scanIfNeeded()
        }
    }

    func partitionClosed() { close() }

    /// Expires waiters and silent members, and closes the partition if nothing needs it. It is called every second.
    func sweep() {
        // A download for which the cache had no room has not begun, so nothing would announce its end.
        // Nothing announces room in the budget either.
        if awaitsDownload || records?.hasDeferredRecords == true || records?.isStoppedByBudget == true {
            changeRecords { $0.refreshReports(wall: wall) }
        }
        countCaches()
        expireWaiters()
        contenders.removeSilentMembers(now: now)
        // The remaining members may hold more locks now.
        wakeFetches()
        storeUntimedScheduledCount()
        guard isIdle else { return }
        if hasDelays, records != nil { refreshStoredState() } else { close() }
    }

    /// Such a partition stays loaded without members. Only its leader can tell the lag from the scheduled records.
    private var hasDelays: Bool {
        rules.deferral.delays.areExpected || records?.firstDueTime != nil || untimedScheduledCount != 0
    }

    /// Such a record joins the lag without any change of the state, so nothing else would tell the coordinator's metrics.
    private func storeUntimedScheduledCount() {
        guard let count = records?.untimedScheduledCount(at: now), count != untimedScheduledCount else { return }
        untimedScheduledCount = count
        checkClaim()
    }

    /// Keeps the coordinator's metrics of the lag current. If the group was deleted, the write closes the partition.
    private func refreshStoredState() {
        let hasDueRecords = (records?.firstDueTime ?? .distantFuture) <= wall
        let interval = hasDueRecords ? Self.overdueWriteInterval : Self.idleWriteInterval
        if now - storage.lastWriteTime >= interval { checkClaim() }
    }

    private var isIdle: Bool {
        guard !hasMembers, storage.isIdle else { return false }
        guard let records else { return true }
        return records.acquiredCount == 0 && records.firstDeadReason == nil && scanners.allSatisfy(\.isIdle)
    }
}
