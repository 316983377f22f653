import MartletBytes
import MartletMetadata

/// Brings a log up to a pointer: it *compares* the two, *truncates* the log to what they have in common, and *appends* the
/// other extents in their order. A tiered log needs no records, and only restarts at the end of the pointer.
///
/// Local records are erased only if the bucket has the same ones, and they were read there. All others stay in `.cut` files.
///
/// After a crash the metadata still says that the leader has to recover, and the next attempt begins with the comparison.
final class LogDownload {
    struct Outcome {
        /// False if the log may lack records of the pointer, so that it has to be uploaded again.
        let fitsPointer: Bool
        /// Whether the markers of open transactions may be among those records.
        let lacksMarkers: Bool
    }

    /// The most bytes and the most extents that are downloaded ahead of the log, if there is more than one extent.
    private static let readAheadBytes: Int64 = 32 << 20
    private static let readAheadExtents = 16
    private static let parallelVerifications = 2

    private let pointer: RemotePointer
    private let log: any RecoveringLog
    private let bucket: Bucket
    /// Set if damage is to be skipped.
    private let salvage: SalvageReader?
    /// nil once it has been called.
    private var completion: RemoteCompletion<Outcome>?
    /// The extents that the log lacks. Those from `appended` to `requested` are being downloaded, or wait in `arrived`.
    private var extents: [ManifestEntry] = []
    private var appended = 0
    private var requested = 0
    private var arrived: [Int: [UInt8]] = [:]

    init(
        pointer: RemotePointer, log: any RecoveringLog, bucket: Bucket, salvage: SalvageReader?,
        completion: @escaping RemoteCompletion<Outcome>
    ) {
        self.salvage = salvage
        self.pointer = pointer
        self.log = log
        self.bucket = bucket
        self.completion = completion
    }

    private func end(with result: Result<Void, RemoteError>) {
        // An earlier attempt may have skipped records, even if this one has not.
        let outcome = Outcome(
            fitsPointer: pointer.fitsLog(afterSkippingDamage: salvage != nil),
            lacksMarkers: salvage?.lacksMarkers ?? false)
        completion.take()?(result.map { outcome })
    }

    func run() {
        let compared = orFail(end) { [self] (comparison: RecoveringLogState) in
            // A log that has all records does not need the bucket, which may be away.
            let hasAllRecords = comparison.commonEnd != nil
            if hasAllRecords, let salvage, !pointer.isTiered {
                return salvage.resume(after: comparison, completion: end)
            }
            if hasAllRecords { return end(with: .success(())) }
            if comparison.isTiered { return log.restartAtEndOfTier(completion: end) }
            let listed = orFail(end, then: findCommonEnd)
            if let salvage { return salvage.listExtents(completion: listed) }
            bucket.readExtents(of: pointer, completion: listed)
        }
        log.compare(with: [RecordEnd(of: pointer)], completion: compared)
    }

    private func findCommonEnd(with all: [ManifestEntry]) {
        let compared = orFail(end) { [self] (comparison: RecoveringLogState) in
            // Where either copy was compacted, the beginning of one could have a value whose tombstone the end of the
            // other no longer has.
            let mayContinue = !comparison.isCompacted && !all.contains(where: \.hasGaps)
            let local = comparison.offsets
            // One leader has written both the log's last record and the end of the extent that has this offset.
            let lastExtent = all.first { $0.offsets.contains(local.upperBound - 1) }
            let isPrefix = comparison.lastEpoch != .unknown && lastExtent?.lastEpoch == comparison.lastEpoch
            let commonEnd = isPrefix ? local.upperBound : comparison.commonEnd
            if let commonEnd, commonEnd > local.lowerBound, mayContinue {
                extents = all.compactMap { $0.clamped(to: commonEnd..<Int64.max) }
                log.truncate(to: commonEnd, completion: orFail(end, then: appendExtents))
            } else {
                extents = all
                restartLog(having: local, isPrefix: isPrefix)
            }
        }
        let known = all.filter { $0.lastEpoch != .unknown }
        log.compare(
            with: known.map { RecordEnd(offset: $0.offsets.upperBound, lastEpoch: $0.lastEpoch) }, completion: compared)
    }

    /// The log may be the last replica. So it is given up only when every extent has been read once, and is known to be intact.
    private func restartLog(having local: Range<Int64>, isPrefix: Bool) {
        var keepsRecords = !isPrefix && !local.isEmpty
        let verified = orFail(end) { [self] in
            log.restart(
                at: pointer.offsets.lowerBound, keepsRecords: keepsRecords, completion: orFail(end, then: appendExtents)
            )
        }
        let verify = { [self] (extent: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
            bucket.get(extent.location) { [self] result in
                guard result.isDamage, salvage != nil else { return done(result.map { _ in }) }
                if extent.offsets.overlaps(local) { keepsRecords = true }
                done(.success(()))
            }
        }
        (local.isEmpty ? [] : extents).forEach(limit: Self.parallelVerifications, verify, completion: verified)
    }

    private func appendExtents() {
        guard let salvage else { return proceed() }
        let append = { [log] (extent: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
            let read = orFail(done) { (content: SalvageReader.Content) in
                log.append(content.batches, at: extent.offsets.lowerBound, completion: done)
            }
            salvage.read(extent, completion: read)
        }
        let resumed = orFail(end) { [self] in extents.forEach(limit: 1, append, completion: end) }
        log.compare(with: [], completion: orFail(end) { salvage.resume(after: $0, completion: resumed) })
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

extension RemotePointer {
    /// Whether a recovered log has exactly these records. A tiered partition skips damage by replacing its pointer.
    func fitsLog(afterSkippingDamage hasSkipped: Bool) -> Bool { !hasSkipped || isTiered }
}
