public import MartletBytes
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletReplication

extension HostedPartition {
    public var repair: PartitionRepair { PartitionRepair(hosted: self) }
}

/// What the repairs of one shard have done since the broker's start.
public struct RepairTotals: Sendable {
    public internal(set) var ranges: Int64 = 0
    public internal(set) var offsets: Int64 = 0
    /// The bytes that were fetched, also by attempts that failed.
    public internal(set) var bytes: Int64 = 0
}

/// Another copy of a partition: a replica, or the bucket.
public struct RepairSource {
    /// Gets committed batches from the one with the offset on, and the end of all that the copy has committed. After an error there
    /// are no batches.
    public typealias Fetch = (_ offset: Int64, _ completion: @escaping (_ batches: [UInt8], _ end: Int64) -> Void) ->
        Void

    /// The broker of the replica; nil for the bucket.
    let broker: NodeID?
    let fetch: Fetch
    /// Whether it may repair a log that is compacted beyond this copy's end.
    var mayLag = false

    public init(broker: NodeID?, fetch: @escaping Fetch) {
        self.broker = broker
        self.fetch = fetch
    }

    var name: String { broker == nil ? "the bucket" : "another replica" }
}

/// Repairs a partition's log from the other copies. The broker decides when, and connects to the other replicas.
public struct PartitionRepair {
    private static let rememberedRanges = 10
    /// After this many failed attempts, a lagging replica may repair a compacted log. That log has kept the tombstones which the
    /// replica lacks, unless the replica was set back. A complete copy is therefore the safer one.
    private static let attemptsWithCompleteCopies = 5

    let hosted: HostedPartition

    private var log: Log { hosted.log }
    private var resources: PartitionResources { hosted.resources }

    /// Whether anything is known to be wrong with the log.
    public var isNeeded: Bool {
        hosted.status.rebuildFrom != nil || log.needsSummary || !log.corruptOffsets.isEmpty
            || hosted.missedDeletions.areSuspected
    }

    /// Whether a repair is under way, and has not failed again and again.
    public var isActive: Bool { hosted.status.repair != .none }

    /// Whether an attempt can achieve anything without another replica.
    public var isPossibleAlone: Bool { hosted.status.rebuildFrom != nil || bucket != nil }

    /// The last few ranges that were repaired since the log was opened.
    public var recent: [Range<Int64>] { hosted.status.repairedOffsets }

    // MARK: Reports

    /// A read has met damage.
    ///
    /// - Returns: whether another copy is expected to have the records, so that the reader should try again.
    public func report(_ offsets: Range<Int64>) -> Bool {
        guard !isActive else { return true }
        resources.log.error("corrupt records: these offsets cannot be read", metadata: metadata(offsets))
        resources.host.foundDamage(hosted)
        return isActive
    }

    /// A file of the segment with this offset is missing or too short, or a derived file is damaged.
    public func reportBadFile(at offset: Int64) {
        hosted.status.rebuildFrom = min(offset, hosted.status.rebuildFrom ?? .max)
        resources.host.foundDamage(hosted)
    }

    /// Reads the segment that begins at `offset`, so that the log learns which of its records are damaged.
    func examine(from offset: Int64) {
        log.forgetVerification()
        hosted.runQuery(log.read(from: max(offset, log.localStartOffset), maximumBytes: .max >> 1, upTo: .max)) {
            read in
            if case .failure(let error) = read, error.isMissing { reportBadFile(at: offset) }
            if let offsets = log.corruptOffsets.first { _ = report(offsets) }
        }
    }

    /// Sets whether readers of damaged records get a retriable error.
    public func setExpected(_ isExpected: Bool) { hosted.status.repair = isExpected ? .copying : .none }

    // MARK: Attempts

    /// Tries to repair one thing. Only one attempt may be under way.
    ///
    /// - Parameters:
    ///   - failures: how many attempts in a row have failed. The damaged ranges take turns, so that one which no copy has does not
    ///     hold up the others.
    ///   - completion: gets whether the log was changed.
    public func attempt(from replicas: [RepairSource], failures: Int, completion: @escaping (Bool) -> Void) {
        if let offset = hosted.status.rebuildFrom { return rebuild(from: offset, completion: completion) }
        if hosted.missedDeletions.areSuspected { return replaceOldRecords(from: replicas, completion: completion) }
        let damaged = log.corruptOffsets
        guard !damaged.isEmpty else { return restoreSummary(completion: completion) }
        var sources = replicas
        for index in sources.indices { sources[index].mayLag = failures >= Self.attemptsWithCompleteCopies }
        if let bucket { sources.append(bucket) }
        repairRange(at: damaged[failures % damaged.count].lowerBound, from: sources[...], completion: completion)
    }

    private var bucket: RepairSource? {
        let pointer = resources.image.remote[hosted.key]
        guard let remoteLogs = resources.remoteLogs, !pointer.offsets.isEmpty else { return nil }
        return RepairSource(broker: nil) { offset, completion in
            let end = pointer.offsets.upperBound
            guard pointer.offsets.contains(offset) else { return completion([], end) }
            remoteLogs.downloadBatches(at: offset, of: hosted, pointer: pointer) { completion($0, end) }
        }
    }

    private func rebuild(from offset: Int64, completion: @escaping (Bool) -> Void) {
        apply(.rebuild(from: offset)) { isApplied in
            if isApplied {
                hosted.status.rebuildFrom = nil
                resources.log.warning(
                    "a log was recovered because a file was missing or damaged: check the disk",
                    metadata: ["directory": "\(log.directory)"])
            }
            completion(isApplied)
        }
    }

    private func restoreSummary(completion: @escaping (Bool) -> Void) {
        guard log.needsSummary else { return completion(false) }
        hosted.tiering.downloadSummary { downloaded in
            guard let downloaded else { return completion(false) }
            apply(.summary(downloaded.summary, end: downloaded.offset), completion: completion)
        }
    }

    /// Takes all records again from the leader: see `MissedDeletions`.
    private func replaceOldRecords(from replicas: [RepairSource], completion: @escaping (Bool) -> Void) {
        let leaderEpoch = hosted.replica.leaderEpoch
        let ended = { (isReplaced: Bool) in
            if isReplaced { hosted.missedDeletions.ruleOut(in: leaderEpoch) }
            completion(isReplaced)
        }
        guard case .follower(let leader) = hosted.replica.role,
            let source = replicas.first(where: { $0.broker == leader }), let repair = SegmentRepair(replacingAllOf: log)
        else { return ended(false) }
        fetch(for: repair, from: source, completion: ended)
    }

    // MARK: Damaged ranges

    private func repairRange(
        at offset: Int64, from sources: ArraySlice<RepairSource>, completion: @escaping (Bool) -> Void
    ) {
        guard let source = sources.first, let repair = SegmentRepair(log, at: offset) else { return completion(false) }
        fetch(for: repair, from: source) { isRepaired in
            if isRepaired { return completion(true) }
            repairRange(at: offset, from: sources.dropFirst(), completion: completion)
        }
    }

    private func fetch(for repair: SegmentRepair, from source: RepairSource, completion: @escaping (Bool) -> Void) {
        source.fetch(repair.nextOffset) { batches, sourceEnd in
            // The directory may belong to another topic by now.
            guard !hosted.replica.isClosed, !resources.disk.isClosed else { return completion(false) }
            resources.repairTotals.bytes += Int64(batches.count)
            resources.change(in: hosted.directory, job: { Self.store(batches, in: repair) }) { stored in
                switch stored.progress {
                case .incomplete: fetch(for: stored.repair, from: source, completion: completion)
                case .complete: finish(stored.repair, from: source, completion: completion)
                case .compactedDifferently: widen(repair, upTo: sourceEnd, from: source, completion: completion)
                case .failed: completion(false)
                }
            }
        }
    }

    private static func store(_ batches: [UInt8], in begun: SegmentRepair) -> (
        repair: SegmentRepair, progress: SegmentRepair.Progress
    ) {
        var repair = begun
        let progress = (try? batches.withUnsafeBytes { try repair.store($0) }) ?? .failed
        if progress == .failed || progress == .compactedDifferently { repair.abandon() }
        return (repair, progress)
    }

    private func widen(
        _ repair: SegmentRepair, upTo sourceEnd: Int64, from source: RepairSource, completion: @escaping (Bool) -> Void
    ) {
        let end = min(sourceEnd, log.writtenOffset)
        guard end >= log.compactedEnd || source.mayLag else { return completion(false) }
        hosted.runQuery(log.cut(before: end)) { result in
            guard let cut = try? result.get(), let widened = repair.widened(upTo: end, at: cut, in: log) else {
                return completion(false)
            }
            fetch(for: widened, from: source, completion: completion)
        }
    }

    private func finish(_ repair: SegmentRepair, from source: RepairSource, completion: @escaping (Bool) -> Void) {
        apply(.segments(repair)) { isApplied in
            guard isApplied else {
                return resources.change(in: hosted.directory, job: { repair.abandon() }) { completion(false) }
            }
            // The new records may be those of another replica than the leader.
            hosted.status.missedDeletions = .unknown
            reportRepair(of: repair.repairedOffsets, from: source)
            completion(true)
        }
    }

    private func reportRepair(of offsets: Range<Int64>, from source: RepairSource) {
        guard !offsets.isEmpty else {
            return resources.log.info(
                "a replica of a compacted topic has fetched its records again, because it may have missed deletions",
                metadata: metadata(log.localStartOffset..<log.logEndOffset))
        }
        resources.repairTotals.ranges += 1
        resources.repairTotals.offsets += Int64(offsets.count)
        hosted.status.repairedOffsets = (recent + [offsets]).suffix(Self.rememberedRanges)
        resources.log.warning(
            "corrupt records were replaced by those of \(source.name): check the disk", metadata: metadata(offsets))
    }

    // MARK: Changing the files

    private func apply(_ repair: LogRepair, completion: @escaping (Bool) -> Void) {
        guard hosted.status.move == .none, !hosted.replica.isClosed else { return completion(false) }
        enter(.replacing)
        resources.host.endCompaction(hosted) {
            let truncation = PartitionTruncation(hosted, .repaired(repair), resources) { isApplied in
                enter(.copying)
                completion(isApplied)
            }
            truncation.begin()
        }
    }

    private func enter(_ phase: RepairPhase) {
        hosted.status.repair = phase
        if !hosted.replica.isClosed { resources.host.repairChanged(hosted) }
    }

    private func metadata(_ offsets: Range<Int64>) -> LogMetadata {
        [
            "topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition), "first": .init(offsets.lowerBound),
            "end": .init(offsets.upperBound),
        ]
    }
}

extension PartitionHost {
    public var repairTotals: RepairTotals { resources.repairTotals }
}
