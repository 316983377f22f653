import MartletClocks
import MartletKafkaMessages

/// In a group with an order or with delays, a fetch takes no new records. The leader scans the log ahead of the fetches
/// instead. It *admits* each record to `ranges` when it may be delivered, and *defers* it until then.
extension InFlightRecords {
    /// Takes the group's present settings. Call it before any other change of a loaded state.
    public mutating func adopt(_ rules: DeferralRules) {
        guard rules != adoptedRules else { return }
        adoptedRules = rules
        schedule.adopt(spanRules)
        keys.adopt(rules, at: nextOffset)
        if !rules.needsScan { unreached = nil }
        if !rules.blocksKeys { update(0..<nextOffset) { $0.isBlocking ? nil : $0.state } }
    }

    /// Whether a record waits for its time or for its key.
    public var hasDeferredRecords: Bool { !schedule.isEmpty || !keys.isEmpty }

    /// Whether the keys' waiting records are being counted again after a rewind. Until then the lag leaves most of them out.
    public var lacksCounts: Bool {
        rewoundCount > 0 && (keys.isRecounting || keys.scheduled.count == 0 && !keys.scheduled.isEmpty)
    }

    /// An estimate of the keys' memory in bytes. It includes the scheduled keys that a new leader is still looking for.
    public var keyBytes: Int {
        let bytesPerQueue = 320
        let bytesPerScheduledRecord = 150
        // A damaged state may have any count.
        let scheduledCount = Int(Int32(clamping: keys.scheduled.count))
        return keys.queues.count * bytesPerQueue + scheduledCount * bytesPerScheduledRecord
    }

    /// An estimate of the caches' memory in bytes. Its cost grows with the number of keys.
    public var cacheBytes: Int {
        // A scan's memory is freed only when its last record is reached.
        let ofScan = (unreached?.records.endIndex ?? 0) * MemoryLayout<ScannedRecord>.stride
        let ofKeys = keys.cachedCount * MemoryLayout<KeyQueue.Entry>.stride
        let ofSchedule = schedule.cachedCount * MemoryLayout<ScheduledRecord>.stride
        return ofScan + ofKeys + ofSchedule
    }

    /// Sets the size up to which the caches are filled from now on.
    public mutating func limitCaches(to size: CacheSize) {
        keys.cacheSize = size
        schedule.cacheSize = size
    }

    /// Whether new records wait while the keys have reached `maximumKeyBytes`.
    public var isStoppedByBudget: Bool { unreached != nil && deferralRules.isOrdered && keyBytes >= maximumKeyBytes }

    /// When the first scheduled record is due. The time has passed if that record waits for room among the admitted.
    public var firstDueTime: WallTime? { nextDueTime(after: .distantPast) }

    /// The first time after `wall` at which a span or a key has its next record due.
    public func nextDueTime(after wall: WallTime) -> WallTime? {
        let scheduled = schedule.nextDueTime(after: wall)
        guard let keyed = keys.nextDueTime, keyed > wall else { return scheduled }
        return min(keyed, scheduled ?? .distantFuture)
    }

    private var spanRules: ScheduleSpan.Rules {
        ScheduleSpan.Rules(delays: deferralRules.delays, excludesKeys: deferralRules.isOrdered)
    }

    // MARK: Scanning

    /// The offset in `readable` from which on the log has to be scanned for this purpose, if there is any.
    public func nextScanOffset(for purpose: LogScan.Purpose, in readable: Range<Int64>, wall: WallTime) -> Int64? {
        switch purpose {
        case .newRecords:
            let isNeeded = deferralRules.needsScan && unreached == nil && readable.contains(nextOffset)
            return isNeeded ? nextOffset : nil
        case .waitingRecords:
            return keys.nextScanOffset(in: readable)
        case .recount:
            return keys.nextRecountOffset(in: readable)
        case .scheduledRecords:
            return schedule.nextScanOffset(in: readable, wall: wall)
        case .firstScheduledRecord:
            return schedule.startScanOffset.flatMap { readable.contains($0) ? $0 : nil }
        case .scheduledKeys:
            return keys.scheduled.unscanned.flatMap { readable.contains($0.lowerBound) ? $0.lowerBound : nil }
        }
    }

    /// Counts the overdue records, and makes `startOffset` exact or asks for the scans that will. Each record that falls due may
    /// change both, so this is for a timer, and for whoever asks for a report.
    public mutating func refreshReports(wall: WallTime) {
        let previousStart = schedule.startOffset
        schedule.findStart()
        if schedule.startOffset != previousStart { revision += 1 }
        schedule.refreshCount(wall: wall)
        keys.refreshCount(wall: wall)
    }

    /// Has deferred records looked for again, if compaction has gone further. A removed one would hold up its key until its time.
    public mutating func noteCompaction(below cleanedOffset: Int64) {
        guard cleanedOffset != keys.cleanedOffset else { return }
        keys.logCompacted(below: cleanedOffset)
        schedule.recount(below: cleanedOffset)
    }

    /// Takes a scan that begins at an offset from `nextScanOffset`. The state may have changed since.
    public mutating func apply(_ scan: LogScan, for purpose: LogScan.Purpose) {
        // A scheduled record that was deleted during the scan would hold up its key until its time.
        var scan = scan
        scan.records = scan.records.drop { $0.offset < keys.logStartOffset }
        var missing: Int64 = 0
        let lackedCounts = lacksCounts
        switch purpose {
        case .newRecords:
            precondition(scan.offsets.lowerBound <= nextOffset, "no record is passed over unseen")
            scan.truncate(toRecords: keys.cacheSize.unreachedRecords)
            if deferralRules.needsScan { unreached = scan }
        case .waitingRecords:
            missing = keys.apply(scan)
        case .recount:
            missing = keys.recount(by: scan)
            if !keys.isRecounting { revision += 1 }
        case .scheduledRecords:
            missing = schedule.apply(scan)
        case .firstScheduledRecord:
            let previousStart = schedule.startOffset
            schedule.moveStart(by: scan)
            if schedule.startOffset != previousStart { revision += 1 }
        case .scheduledKeys:
            missing = keys.restoreScheduledKeys(from: scan)
        }
        if lackedCounts, !lacksCounts { revision += 1 }
        guard missing > 0 else { return }
        if deferralRules.logDeletesRecords { deletedCount &+= missing }
        revision += 1
    }

    /// The offsets of the scan's records that are deferred, or that the group has not reached.
    public func pendingOffsets(in scan: LogScan) -> Set<Int64> {
        let pending = scan.records.filter { $0.offset >= nextOffset || schedule.contains($0) || keys.contains($0) }
        return Set(pending.map(\.offset))
    }

    /// The offsets of the scan's records whose time has not come, even if it is later than the group allows.
    public func earlyOffsets(in scan: LogScan, wall: WallTime) -> Set<Int64> {
        let early = scan.records.filter { (deferralRules.delays.dueTime(of: $0) ?? .min) > wall.timestamp }
        return Set(early.map(\.offset))
    }

    // MARK: Admitting

    /// Admits the deferred records whose turn or time has come, and then goes on with the scanned ones.
    ///
    /// - Parameter localStartOffset: the records below it are only in the bucket of a tiered topic.
    public mutating func admitRecords(now: MonotonicTime, wall: WallTime, localStartOffset: Int64, rules: ShareRules) {
        guard hasDeferredRecords || unreached != nil else { return }
        var admission = Admission(now: now, wall: wall, localStartOffset: localStartOffset, limit: rules.maximumLocks)
        for range in ranges where range.isAvailable(at: now) { admission.add(range.offsets) }
        admitNextRecordsOfKeys(&admission)
        admitScheduledRecords(&admission)
        reachScannedRecords(&admission)
        // Scanned records that are due may have joined the schedule.
        admitScheduledRecords(&admission)
    }

    /// The limit of queues bounds their records, so only those of the `ScheduledKeys` need room in the admission.
    private mutating func admitNextRecordsOfKeys(_ admission: inout Admission) {
        while hasRoomForRange, let entry = keys.popNext(wall: admission.wall, isWanted: admission.hasRoom) {
            admit(entry, into: &admission)
        }
    }

    private mutating func admitScheduledRecords(_ admission: inout Admission) {
        while hasRoomForRange, let offset = schedule.popFirst(dueBy: admission.wall, where: admission.hasRoom) {
            admit(KeyQueue.Entry(offset: offset, time: .immediately), into: &admission)
        }
    }

    private mutating func reachScannedRecords(_ admission: inout Admission) {
        guard var scan = unreached.take() else { return }
        let previousNextOffset = nextOffset
        // The log may have deleted records since the scan.
        scan.records = scan.records.drop { $0.offset < previousNextOffset }
        while hasRoomForRange, let record = scan.records.first, admission.hasRoom(for: record.offset) {
            guard reach(record, &admission) else { break }
            scan.records.removeFirst()
            nextOffset = record.offset + 1
        }
        schedule.finishAdding()
        if scan.records.isEmpty {
            nextOffset = max(nextOffset, scan.offsets.upperBound)
        } else {
            unreached = scan
        }
        if nextOffset != previousNextOffset { revision += 1 }
    }

    /// Admits or defers a new record. Returns false if it has a key, and the keys have no room.
    private mutating func reach(_ record: ScannedRecord, _ admission: inout Admission) -> Bool {
        let entry = KeyQueue.Entry(offset: record.offset, time: deferralRules.delays.deliveryTime(of: record))
        if deferralRules.isOrdered, let key = record.key {
            let fitsBudget = keyBytes < maximumKeyBytes || keys.isExemptFromBudget(entry, wall: admission.wall)
            guard fitsBudget, keys.hasRoom(for: key) else { return false }
            if keys.beginTurnIfFree(of: entry, in: key) {
                admit(entry, into: &admission)
            } else {
                keys.append(entry, to: key)
                admitNextRecordsOfKeys(&admission)
            }
            return true
        }
        if case .at(let due) = entry.time {
            let scheduled = ScheduledRecord(due: WallTime(timestamp: due), offset: record.offset)
            if schedule.add(scheduled, under: spanRules, wall: admission.wall) { return true }
        }
        admit(entry, into: &admission)
        return true
    }

    private mutating func admit(_ entry: KeyQueue.Entry, into admission: inout Admission) {
        let state: InFlightRange.State =
            switch entry.time {
            case .immediately, .at: .available(from: admission.now)
            case .never(let reason): .archiving(reason)
            case .fromAdmission(let requested):
                stateWithoutTimestamp(at: entry.offset, requestedTime: requested, admission: admission)
            }
        admit(entry.offset, as: state)
        // A record that still waits takes no room, or it would keep out those that are due.
        if case .available(let start) = state, start > admission.now { return }
        admission.add(entry.offset..<entry.offset + 1)
    }

    /// A later leader could not find the time of such a record in the log. So it waits in `ranges`, like one that is retried.
    private func stateWithoutTimestamp(
        at offset: Int64, requestedTime: ScannedRecord.RequestedTime, admission: Admission
    ) -> InFlightRange.State {
        let record = ScannedRecord(offset: offset, timestamp: admission.wall.timestamp, requestedTime: requestedTime)
        switch keys.delayHistory.delays(at: offset).deliveryTime(of: record) {
        case .immediately, .fromAdmission: return .available(from: admission.now)
        case .never(let reason): return .archiving(reason)
        case .at(let due):
            let pause = max(WallTime(timestamp: due) - admission.wall, .zero)
            return .available(from: admission.now + pause)
        }
    }

    /// Adds a record to `ranges`, unless a redelivery has put it there already.
    mutating func admit(_ offset: Int64, as state: InFlightRange.State) {
        revision += 1
        let isBehindAll = (ranges.last?.offsets.upperBound ?? 0) <= offset
        let overlapping = isBehindAll ? ranges.count..<ranges.count : indices(of: offset..<offset + 1)
        guard overlapping.isEmpty else { return }
        let previous = overlapping.lowerBound - 1
        if previous >= 0, ranges[previous].offsets.upperBound == offset, ranges[previous].isUndelivered,
            ranges[previous].state == state
        {
            ranges[previous].offsets = ranges[previous].offsets.lowerBound..<offset + 1
        } else {
            let range = InFlightRange(offsets: offset..<offset + 1, deliveries: 0, state: state, firstPortion: 0)
            ranges.insert(range, at: overlapping.lowerBound)
        }
    }

    // MARK: Reporting

    /// Why the partition has nothing to deliver although it has new records, if one of its limits is the reason.
    public func reachedLimit(now: MonotonicTime) -> String? {
        guard unreached != nil, count(where: { $0.isAcquired || $0.isAvailable(at: now) }) == 0 else { return nil }
        if keys.queues.count >= KeyQueues.maximumCount {
            return "\(keys.queues.count) keys wait for a dead, retrying or scheduled record, which is the limit"
        }
        if keys.scheduled.isFull {
            return "\(keys.scheduled.count) records with a key are scheduled, which is the limit"
        }
        if isStoppedByBudget {
            return "the group's user or the broker has used up its budget for queues (martlet.state.max.bytes)"
        }
        return hasRoomForRange ? nil : "\(ranges.count) ranges of records are dead or retrying, which is the limit"
    }

    /// Counts the deferred records. Its cost grows with the number of keys.
    public func deferralReport(wall: WallTime) -> DeferralReport {
        var report = DeferralReport()
        report.startOffset = schedule.startOffset ?? .max
        report.scheduledCount = schedule.count(dueAfter: wall)
        report.lagCount = schedule.count - report.scheduledCount
        report.nextDueTime = schedule.nextDueTime
        if let first = keys.scheduled.first {
            report.startOffset = min(report.startOffset, first.offset)
            report.nextDueTime = min(report.nextDueTime ?? first.record.due, first.record.due)
            let earlyCount = keys.scheduled.count(dueAfter: wall)
            report.scheduledCount &+= earlyCount
            report.lagCount &+= keys.scheduled.count - earlyCount
        }
        for queue in keys.queues.values {
            report.startOffset = min(report.startOffset, queue.redeliveries.first ?? .max)
            report.lagStartOffset = min(report.lagStartOffset, queue.redeliveries.first ?? .max)
            report.lagCount &+= Int64(queue.redeliveries.count)
            guard let firstWaiting = queue.waitingOffsets?.lowerBound else { continue }
            report.startOffset = min(report.startOffset, firstWaiting)
            if queue.current == nil, let due = queue.dueTime, due > wall {
                report.scheduledCount &+= queue.waitingCount
                report.nextDueTime = min(report.nextDueTime ?? due, due)
            } else {
                report.lagCount &+= queue.waitingCount
                report.lagStartOffset = min(report.lagStartOffset, firstWaiting)
            }
        }
        return report
    }

    /// The keys that cannot go on, in no particular order.
    public func blockedKeys(wall: WallTime) -> [BlockedKey] {
        keys.queues.values.compactMap { queue in
            guard let offset = queue.current else {
                guard let due = queue.dueTime, due > wall, queue.waitingCount > 1 else { return nil }
                guard let first = queue.waitingOffsets?.lowerBound else { return nil }
                return BlockedKey(offset: first, reason: .scheduled, waitingCount: queue.waitingCount - 1)
            }
            guard let range = ranges[indices(of: offset..<offset + 1)].first else { return nil }
            if range.isBlocking { return BlockedKey(offset: offset, reason: .dead, waitingCount: queue.waitingCount) }
            guard queue.waitingCount > 0, range.isArchiving || range.endedDeliveries > 0 else { return nil }
            let reason: BlockedKeyReason = range.isArchiving ? .pendingDeadLetter : .retrying
            return BlockedKey(offset: offset, reason: reason, waitingCount: queue.waitingCount)
        }
    }
}

/// Counts the available records while more are admitted. More than can be locked would only make the state larger.
///
/// Those in the bucket are counted apart. While it is away, they would otherwise take the room of those on the disk.
private struct Admission {
    let now: MonotonicTime
    let wall: WallTime
    let localStartOffset: Int64
    let limit: Int64
    var localCount: Int64 = 0
    var remoteCount: Int64 = 0

    func hasRoom(for offset: Int64) -> Bool { (offset < localStartOffset ? remoteCount : localCount) < limit }

    mutating func add(_ offsets: Range<Int64>) {
        let remote = offsets.clamped(to: 0..<localStartOffset).length
        remoteCount += remote
        localCount += offsets.length - remote
    }
}

/// The deferred records of a partition.
public struct DeferralReport {
    /// No deferred record has a lower offset.
    var startOffset = Int64.max
    /// The first record that waits for its turn in a key, and so counts as lag.
    var lagStartOffset = Int64.max
    /// The records that wait for their time, or behind a record of their key that does.
    public var scheduledCount: Int64 = 0
    /// The others, which wait for the workers.
    public var lagCount: Int64 = 0
    /// Nil if nothing is scheduled.
    public var nextDueTime: WallTime?
}

/// A key whose records wait for one of them. The group knows only the key's hash, but the log has the key itself.
public struct BlockedKey: Equatable {
    /// The record that blocks the key.
    public let offset: Int64
    public let reason: BlockedKeyReason
    /// How many records wait behind it.
    public let waitingCount: Int64
}
