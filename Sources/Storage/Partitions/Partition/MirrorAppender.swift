public import MartletBytes
import MartletDiskScheduler
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletRecords
public import MartletReplication
import MartletRuntime

extension HostedPartition {
    public var mirrorAppender: MirrorAppender { MirrorAppender(hosted: self) }

    /// Whether this is a mirrored partition that accepts no local writes yet.
    public var isReadOnly: Bool { status.mirrorFence.map { log.logEndOffset < $0.firstOwnOffset } ?? false }
}

/// Brings the batches of another cluster into a leader's log, at their offsets. Like every append, its calls have to
/// come before the writes of a tick.
public struct MirrorAppender {
    /// The largest offset gap between two batches, about what a segment's indexes can express.
    private static let longestStep = Int64(Int32.max)
    /// Each step begins a segment, so a source that lies about its offsets must not cause any number of them.
    private static let mostSteps: Int64 = 1_024

    let hosted: HostedPartition

    private var log: Log { hosted.log }
    private var resources: PartitionResources { hosted.resources }

    /// Why nothing can be appended now.
    public var obstacle: ErrorCode? { hosted.appender.refusal ?? (log.isTruncating ? .notLeaderOrFollower : nil) }

    /// The room that the disk has for the mirror's next fetch.
    public var diskRoom: DiskRoom { resources.admission.roomForFollower(in: hosted.directory) }

    /// Applies the metadata's end of the mirrored records; nil for a partition that was never mirrored.
    func apply(_ fence: MirrorWriteFence?) {
        if let fence { hosted.status.mirrorFence = fence }
    }

    /// A copy of the bytes that is valid until the end of the tick.
    public func keep(_ buffer: Buffer) -> UnsafeMutableRawBufferPointer {
        let memory = resources.outcomes.allocate(buffer.count)
        buffer.withUnsafeBytes { memory.copyMemory(from: $0) }
        return memory
    }

    /// Appends the whole batches among `records` that lie behind the end of the log, as far as their checksums are
    /// right.
    ///
    /// - Parameters:
    ///   - records: are stamped in place, and must stay valid until the end of the tick.
    ///   - willStore: is called if there were any, with their size and the time of the last. The tokens that it returns
    ///     are acknowledged for all of them.
    /// - Throws: if the partition accepts no writes now, or a batch is damaged or does not fit the log.
    public func append(
        _ records: UnsafeMutableRawBufferPointer,
        willStore: (_ bytes: Int, _ newestTimestamp: Int64) -> [(AcknowledgementToken, CommitLevel)]
    ) throws(FollowRefusal) {
        guard obstacle == nil else { throw .unavailable }
        var batches = FetchedBatches(records, leaderEpoch: LeaderEpoch(.max))
        var bytes = 0
        var timestamp = Int64(-1)
        defer {
            if bytes > 0 {
                for (token, level) in willStore(bytes, timestamp) {
                    hosted.replica.wait(for: log.logEndOffset, token: token, level: level)
                }
                // Only now, because a write that is made at once may fail, and take the batches back.
                hosted.scheduleWrite(bytes: bytes, resources)
            }
        }
        while let batch = try PartitionFollower.next(&batches) {
            guard batch.header.lastOffset >= log.logEndOffset else { continue }
            guard batch.header.lastOffset < MirrorEnd.offsetLimit else { throw .corrupt }
            try stage(batch, &bytes)
            timestamp = batch.header.maxTimestamp
            hosted.traffic.add(bytes: batch.bytes.count, now: hosted.resources.loop.now)
            hosted.metrics.appended(messages: Int64(max(batch.header.recordCount, 0)), bytes: batch.bytes.count)
        }
    }

    /// Advances the log's end to `offset`, as the source has deleted the records before it. Open transactions are
    /// aborted, because their markers may be among those.
    ///
    /// - Throws: if the partition accepts no writes now, or the log rejects a marker.
    public func skip(to offset: Int64) throws(FollowRefusal) {
        try abortTransactions(before: offset) { bytes throws(FollowRefusal) in
            if log.logEndOffset < offset { try stage(emptyBatch(at: offset - 1), &bytes) }
        }
    }

    /// Aborts the open transactions, fills the skipped offsets and writes the `MirrorEndMarker`, as far as the log does not
    /// have these yet. From then on the partition takes this cluster's records.
    ///
    /// - Throws: if the partition accepts no writes now, or the log rejects a marker.
    public func finish() throws(FollowRefusal) {
        guard hosted.isReadOnly, let first = hosted.status.mirrorFence?.firstOwnOffset, first < .max else {
            return
        }
        try abortTransactions(before: first - 1) { bytes throws(FollowRefusal) in
            try fill(to: first - 1, &bytes)
            try stage(own(MirrorEndMarker.batch(timestamp: resources.loop.wallTime.timestamp), at: first - 1), &bytes)
        }
    }

    /// Sets the start of an empty log to `offset`. Followers do the same when they find that they cannot fetch.
    public func begin(at offset: Int64, completion: @escaping (Bool) -> Void) {
        precondition(log.logStartOffset == log.logEndOffset, "no record of a leader is taken back")
        PartitionTruncation(hosted, .beginning(offset), resources, completion).begin()
    }

    /// Notes that the source has deleted the records before `offset`, so that retention may delete them here too.
    public func sourceStarts(at offset: Int64) { hosted.status.sourceStartOffset = offset }

    /// Deletes the records before `offset`, as far as they are committed.
    public func deleteRecords(before offset: Int64) {
        let start = min(offset, hosted.replica.highWatermark)
        if start > log.logStartOffset { hosted.retention.raiseStart(to: start) { _ in } }
    }

    private func abortTransactions(
        before limit: Int64, then rest: (inout Int) throws(FollowRefusal) -> Void
    ) throws(FollowRefusal) {
        guard obstacle == nil else { throw .unavailable }
        var bytes = 0
        defer { if bytes > 0 { hosted.scheduleWrite(bytes: bytes, resources) } }
        for producer in log.openTransactions where log.logEndOffset < limit {
            let marker = EndTransactionMarker(.abort, coordinatorEpoch: max(producer.coordinatorEpoch, 0)).batch(
                producerId: producer.id, producerEpoch: producer.epoch, timestamp: resources.loop.wallTime.timestamp)
            try stage(own(marker, at: log.logEndOffset), &bytes)
        }
        try rest(&bytes)
    }

    private func fill(to offset: Int64, _ bytes: inout Int) throws(FollowRefusal) {
        guard (offset - log.logEndOffset) / Self.longestStep < Self.mostSteps else { throw .corrupt }
        while log.logEndOffset < offset {
            let memory = resources.outcomes.allocate(RecordBatchHeader.size)
            FillerBatches.firstHeader(of: log.logEndOffset..<offset, leaderEpoch: .unknown).store(in: memory)
            try stage(placed(memory, at: log.logEndOffset), &bytes)
        }
    }

    private func stage(_ batch: StorableBatch, _ bytes: inout Int) throws(FollowRefusal) {
        let header = batch.header
        let step = MirrorAppender.longestStep
        guard header.baseOffset >= log.logEndOffset,
            (header.baseOffset - log.logEndOffset) / step < MirrorAppender.mostSteps
        else { throw .corrupt }
        // An epoch begins with its first batch. Behind a gap, a former leader would keep what it has put into that gap.
        if header.baseOffset > log.logEndOffset, hosted.replica.leaderEpoch > log.latestLeaderEpoch ?? 0 {
            try stage(emptyBatch(at: log.logEndOffset), &bytes)
        }
        while header.baseOffset - log.logEndOffset > step { try stage(emptyBatch(at: log.logEndOffset + step), &bytes) }
        switch log.append(
            batch, leaderEpoch: hosted.replica.leaderEpoch, now: resources.loop.wallTime, origin: .mirror)
        {
        case .appended:
            hosted.replica.appended(endOffset: log.logEndOffset, bytes: batch.bytes.count, token: nil)
            bytes += batch.bytes.count
        case .rejected(.storage): throw .unavailable
        case .rejected, .duplicate: throw .corrupt
        }
    }

    private func emptyBatch(at offset: Int64) -> StorableBatch {
        let memory = resources.outcomes.allocate(RecordBatchHeader.size)
        RecordBatchHeader(emptyAt: offset, leaderEpoch: -1).store(in: memory)
        return placed(memory, at: offset)
    }

    private func own(_ batch: Buffer, at offset: Int64) -> StorableBatch { placed(keep(batch), at: offset) }

    private func placed(_ memory: UnsafeMutableRawBufferPointer, at offset: Int64) -> StorableBatch {
        guard var batch = try? StorableBatch(memory) else { preconditionFailure("a batch that was made here is whole") }
        batch.assign(baseOffset: offset, partitionLeaderEpoch: -1)
        return batch
    }
}
