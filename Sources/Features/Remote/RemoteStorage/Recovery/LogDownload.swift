import MartletBytes
import MartletMetadata

/// Brings a log up to a pointer: it *compares* the two, *truncates* the log to what they have in common, and *appends* the
/// other extents in their order. A tiered log needs no records, and only restarts at the end of the pointer.
///
/// After a crash the metadata still says that the leader has to recover, and the next attempt begins with the comparison.
final class LogDownload {
    /// The most bytes and the most extents that are downloaded ahead of the log, if there is more than one extent.
    private static let readAheadBytes: Int64 = 32 << 20
    private static let readAheadExtents = 16
    private static let parallelVerifications = 2

    private let pointer: RemotePointer
    private let log: any RecoveringLog
    private let bucket: Bucket
    /// nil once it has been called.
    private var completion: RemoteCompletion<Void>?
    /// The extents that the log lacks. Those from `appended` to `requested` are being downloaded, or wait in `arrived`.
    private var extents: [ManifestEntry] = []
    private var appended = 0
    private var requested = 0
    private var arrived: [Int: [UInt8]] = [:]

    init(pointer: RemotePointer, log: any RecoveringLog, bucket: Bucket, completion: @escaping RemoteCompletion<Void>) {
        self.pointer = pointer
        self.log = log
        self.bucket = bucket
        self.completion = completion
    }

    private func end(with result: Result<Void, RemoteError>) { completion.take()?(result) }

    func run() {
        let compared = orFail(end) { [self] (comparison: LogComparison) in
            // A log that has all records does not need the bucket, which may be away.
            let hasAllRecords = comparison.commonEnd != nil
            if hasAllRecords { return end(with: .success(())) }
            if comparison.isTiered { return log.restartAtEndOfTier(completion: end) }
            bucket.readExtents(of: pointer, completion: orFail(end, then: findCommonEnd))
        }
        let whole = RecordEnd(offset: pointer.offsets.upperBound, lastEpoch: pointer.lastEpoch)
        log.compare(with: [whole], completion: compared)
    }

    private func findCommonEnd(with all: [ManifestEntry]) {
        let compared = orFail(end) { [self] (comparison: LogComparison) in
            // Where either copy was compacted, the beginning of one could have a value whose tombstone the end of the
            // other no longer has.
            let mayContinue = !comparison.isCompacted && !all.contains(where: \.hasGaps)
            if let commonEnd = comparison.commonEnd, commonEnd > comparison.offsets.lowerBound, mayContinue {
                extents = all.filter { $0.offsets.lowerBound >= commonEnd }
                log.truncate(to: commonEnd, completion: orFail(end, then: proceed))
            } else {
                extents = all
                restartLog(hasRecords: !comparison.offsets.isEmpty)
            }
        }
        let known = all.filter { $0.lastEpoch != .unknown }
        log.compare(
            with: known.map { RecordEnd(offset: $0.offsets.upperBound, lastEpoch: $0.lastEpoch) }, completion: compared)
    }

    /// The log may be the last replica. So it is given up only when every extent has been read once, and is known to be intact.
    private func restartLog(hasRecords: Bool) {
        let verified = orFail(end) { [self] in
            log.restart(at: pointer.offsets.lowerBound, completion: orFail(end, then: proceed))
        }
        let verify = { [bucket] (extent: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
            bucket.get(extent.location) { done($0.map { _ in }) }
        }
        (hasRecords ? extents : []).forEach(limit: Self.parallelVerifications, verify, completion: verified)
    }

    /// Begins the downloads that there is room for, and appends the next extent if it has arrived.
    private func proceed() {
        guard completion != nil else { return }
        guard appended < extents.count else { return end(with: .success(())) }
        while requested < extents.count, hasRoom(for: extents[requested]) {
            requested += 1
            download(requested - 1)
        }
        guard let batches = arrived.removeValue(forKey: appended) else { return }
        let stored = orFail(end) { [self] in
            appended += 1
            proceed()
        }
        log.append(batches, at: extents[appended].offsets.lowerBound, completion: stored)
    }

    private func hasRoom(for extent: ManifestEntry) -> Bool {
        let ahead = extents[appended..<requested]
        let size = ahead.reduce(extent.size) { $0 &+ $1.size }
        return ahead.isEmpty || ahead.count < Self.readAheadExtents && size <= Self.readAheadBytes
    }

    private func download(_ index: Int) {
        let extent = extents[index]
        let downloaded = orFail(end) { [self] (batches: [UInt8]) in
            arrived[index] = batches
            proceed()
        }
        bucket.getBatches(in: extent.offsets, at: extent.location, completion: downloaded)
    }
}
