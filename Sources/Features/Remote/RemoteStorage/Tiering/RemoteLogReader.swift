import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletLogStorage
import MartletMetadata
import MartletRecords

/// Finds and downloads the blocks of tiered partitions. A `BlockCache` decides which ones.
public protocol BlockSource: AnyObject {
    /// Lists consecutive blocks, beginning with the one that has `offset`. The pointer has to have that offset.
    func listBlocks(
        of pointer: RemotePointer, from offset: Int64, completion: @escaping RemoteCompletion<[BlockLocation]>)

    /// Downloads a block, and gathers its aborted transactions from the pointer's extents.
    func download(
        _ block: BlockLocation, of pointer: RemotePointer, completion: @escaping RemoteCompletion<RemoteBlock>)
}

/// Reads tiered partitions from the bucket, for all shards of a broker. It caches manifests, and no records.
public final class RemoteLogReader: BlockSource {
    /// A search is given up after this time, also if it has not begun.
    public static let searchTimeout = Interval.seconds(10)
    private static let cacheCapacity = 32 << 20
    /// About the memory of an entry with 16 blocks.
    private static let entrySize = 700
    private static var blocksPerList: Int { Threshold.backupManifest.isSmall ? 3 : 64 }

    /// For the blocks of readers, but not for those of searches.
    public let downloadLimit: RateLimit
    private let bucket: Bucket
    private let manifests: DownloadCache<Manifest>
    private let abortLists: DownloadCache<[AbortedTransaction]>
    // Each kind has a queue of its own, so that consumers that catch up do not keep a replica from its restart.
    private let listings = WorkQueue(limit: Bucket.parallelRequests)
    private let downloads = WorkQueue(limit: 64)
    private let searches = WorkQueue(limit: 16)
    private let summaries = WorkQueue(limit: Bucket.parallelRequests)
    private let verifications = WorkQueue(limit: 8)

    public init(bucket: Bucket) {
        self.bucket = bucket
        downloadLimit = RateLimit(environment: bucket.environment)
        manifests = DownloadCache(capacity: Self.cacheCapacity, size: { $0.entries.count * Self.entrySize }) {
            location, completion in
            // The summary is left out. With many producers it has megabytes, and only a replica that restarts needs it.
            bucket.readManifest(at: location) { result in completion(result.map { Manifest(entries: $0.entries) }) }
        }
        abortLists = DownloadCache(
            capacity: Self.cacheCapacity, size: { $0.count * AbortedTransaction.size }, download: bucket.readAborts)
    }

    /// Runs an operation when its queue has room.
    ///
    /// In another bucket than the right one, every object is missing. That must count as an outage, which clients wait for,
    /// and not as damage. So the store's identity is read before damage is reported.
    private func run<Value>(
        in queue: WorkQueue, on pointer: RemotePointer, completion: @escaping RemoteCompletion<Value>,
        _ operation: @escaping (@escaping RemoteCompletion<Value>) -> Void
    ) {
        queue.add { [bucket] done in
            let finish: RemoteCompletion<Value> = { result in
                completion(result)
                done()
            }
            operation { result in
                guard case .failure(let error) = result, error.isDamage, let manifest = pointer.manifest else {
                    return finish(result)
                }
                bucket.readIdentity(of: manifest.object.store, completion: orFail(finish) { _ in finish(result) })
            }
        }
    }

    // MARK: Manifests

    private func readManifest(of pointer: RemotePointer, completion: @escaping RemoteCompletion<Manifest>) {
        guard let location = pointer.manifest else { return completion(.success(Manifest())) }
        let read = orFail(completion) { (manifest: Manifest) in
            guard manifest.offsets == pointer.offsets else {
                return completion(.failure(.damaged(location.object.key, reason: "does not fit its pointer")))
            }
            completion(.success(manifest))
        }
        manifests.get(location, completion: read)
    }

    /// Reads the entries of the pointer's manifest that have records from `offset` on.
    private func readEntries(
        of pointer: RemotePointer, from offset: Int64, completion: @escaping RemoteCompletion<ArraySlice<ManifestEntry>>
    ) {
        readManifest(of: pointer) { result in completion(result.map { $0.entries.from(offset) }) }
    }

    /// Replaces the pages among some entries by their extents.
    private func expand(
        _ entries: some Sequence<ManifestEntry>, completion: @escaping RemoteCompletion<[ManifestEntry]>
    ) {
        let read = { [manifests] (entry: ManifestEntry, done: @escaping RemoteCompletion<[ManifestEntry]>) in
            guard entry.kind == .page else { return done(.success([entry])) }
            manifests.get(entry.location) { done($0.flatMap(entry.extents)) }
        }
        entries.map(limit: Bucket.parallelRequests, read) { result in completion(result.map { Array($0.joined()) }) }
    }

    /// Reads the summary of the records before the end of a pointer.
    public func readSummary(at pointer: RemotePointer, completion: @escaping RemoteCompletion<LogSummary>) {
        guard let location = pointer.manifest else { return completion(.failure(.notIndexed)) }
        run(in: summaries, on: pointer, completion: completion) { [bucket] completion in
            let read = orFail(completion) { (manifest: Manifest) in
                guard let summary = manifest.summary else { return completion(.failure(.notIndexed)) }
                completion(.success(summary))
            }
            bucket.readManifest(at: location, completion: read)
        }
    }

    // MARK: Blocks

    public func listBlocks(
        of pointer: RemotePointer, from offset: Int64, completion: @escaping RemoteCompletion<[BlockLocation]>
    ) {
        run(in: listings, on: pointer, completion: completion) { [self] completion in
            let expanded = orFail(completion) { (extents: [ManifestEntry]) in
                let all = extents.from(offset).prefix(Self.blocksPerList).flatMap(\.blockLocations)
                let blocks = all.drop { $0.offsets.upperBound <= offset }.prefix(Self.blocksPerList)
                guard blocks.first?.offsets.contains(offset) == true else { return completion(.failure(.notIndexed)) }
                completion(.success(Array(blocks)))
            }
            let read = orFail(completion) { [self] (entries: ArraySlice<ManifestEntry>) in
                let leadingExtents = entries.prefix { $0.kind != .page }
                expand(leadingExtents.isEmpty ? entries.prefix(1) : leadingExtents, completion: expanded)
            }
            readEntries(of: pointer, from: offset, completion: read)
        }
    }

    public func download(
        _ block: BlockLocation, of pointer: RemotePointer, completion: @escaping RemoteCompletion<RemoteBlock>
    ) {
        run(in: downloads, on: pointer, completion: completion) { [self] completion in
            let gathered = orFail(completion) { [self] (aborts: RemoteBlock.Aborts) in
                readBatches(of: block) { result in
                    completion(result.map { RemoteBlock(offsets: block.offsets, batches: Buffer($0), aborts: aborts) })
                }
            }
            downloadLimit.admit(bytes: block.range.bytes.count) { [self] in
                gatherAborts(in: block.offsets, of: pointer, completion: gathered)
            }
        }
    }

    /// Downloads the batches of the block that has an offset.
    public func readBlock(at offset: Int64, of pointer: RemotePointer, completion: @escaping RemoteCompletion<[UInt8]>)
    {
        let listed = orFail(completion) { [self] (blocks: [BlockLocation]) in
            readBatches(of: blocks[0], completion: completion)
        }
        listBlocks(of: pointer, from: offset, completion: listed)
    }

    private func readBatches(of block: BlockLocation, completion: @escaping RemoteCompletion<[UInt8]>) {
        let read = orFail(completion) { (batches: [UInt8]) in
            let misfit = RemoteError.damaged(block.range.object.key, reason: "does not fit its index")
            completion(batches.isEmpty ? .failure(misfit) : .success(batches))
        }
        bucket.getBatches(in: block.offsets, at: block.range, completion: read)
    }

    /// An extent lists the transactions whose markers it has. So the lists of later extents count too, up to the first one at
    /// whose end no transaction with records in `offsets` is open any more.
    private func gatherAborts(
        in offsets: Range<Int64>, of pointer: RemotePointer, completion: @escaping RemoteCompletion<RemoteBlock.Aborts>
    ) {
        let read = orFail(completion) { [self] (entries: ArraySlice<ManifestEntry>) in
            let isComplete = entries.contains { $0.index.lastStableOffset >= offsets.upperBound }
            let listed = orFail(completion) { (lists: [[AbortedTransaction]]) in
                let relevant = lists.map { list in
                    list.filter { $0.firstOffset < offsets.upperBound && $0.lastOffset >= offsets.lowerBound }
                }
                let unknownFrom = isComplete ? nil : pointer.offsets.upperBound
                completion(
                    .success(RemoteBlock.Aborts(transactions: relevant.joinedWithoutRepeats, unknownFrom: unknownFrom)))
            }
            let expanded = orFail(completion) { [self] (extents: [ManifestEntry]) in
                let locations = extents.from(offsets.lowerBound).deciding(offsets).compactMap(\.abortsLocation)
                locations.map(limit: Bucket.parallelRequests, abortLists.get, completion: listed)
            }
            expand(entries.deciding(offsets).filter { $0.index.abortCount > 0 }, completion: expanded)
        }
        readEntries(of: pointer, from: offsets.lowerBound, completion: read)
    }
}

// MARK: - Verifying

extension RemoteLogReader {
    /// Reads the manifest, the pages, the blocks and the aborted transactions of those `offsets` that the pointer has.
    /// It uses no cache, and `downloadLimit` does not apply.
    public func verify(_ offsets: Range<Int64>, of pointer: RemotePointer, completion: @escaping RemoteCompletion<Void>)
    {
        guard let location = pointer.manifest else { return completion(.failure(.notIndexed)) }
        run(in: verifications, on: pointer, completion: completion) { [self] completion in
            let read = orFail(completion) { [self] (manifest: Manifest) in
                verify(manifest.entries.compactMap { $0.clamped(to: offsets) }, completion: completion)
            }
            bucket.readManifest(at: location, completion: read)
        }
    }

    private func verify(_ entries: [ManifestEntry], completion: @escaping RemoteCompletion<Void>) {
        let verifyPage = { [self] (page: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
            bucket.readExtents(ofPage: page, completion: orFail(done) { [self] in verify($0, completion: done) })
        }
        let verified = orFail(completion) {
            entries.filter { $0.kind == .page }.forEach(limit: 1, verifyPage, completion: completion)
        }
        let blocks = entries.flatMap(\.blockLocations).map(\.range)
        bucket.verify(blocks + entries.compactMap(\.abortsLocation), completion: verified)
    }
}

// MARK: - Searching by time

extension RemoteLogReader {
    public typealias SearchCompletion = RemoteCompletion<TimestampedOffset?>

    /// Searches the records of a pointer from `start` on. The result is nil if no record fits.
    public func search(
        _ search: TimestampSearch, in pointer: RemotePointer, from start: Int64, completion: @escaping SearchCompletion
    ) {
        let deadline = bucket.environment.now + Self.searchTimeout
        run(in: searches, on: pointer, completion: completion) { [self] completion in
            guard bucket.environment.now < deadline else {
                return completion(.failure(.other("too many searches by time are waiting for the bucket")))
            }
            switch search {
            case .firstRecord(let bound):
                findRecord(within: bound, in: pointer, from: start, deadline: deadline, completion: completion)
            case .maxTimestamp: findMaxTimestamp(in: pointer, from: start, deadline: deadline, completion: completion)
            case .approximateTimestamp: findApproximateTimestamp(in: pointer, at: start, completion: completion)
            }
        }
    }

    /// Reads the blocks of one entry that have records from `start` on.
    private func readBlocks(
        of entry: ManifestEntry, from start: Int64, completion: @escaping RemoteCompletion<ArraySlice<BlockLocation>>
    ) {
        expand([entry]) { result in
            completion(result.map { $0.flatMap(\.blockLocations).drop { $0.offsets.upperBound <= start } })
        }
    }

    private func findRecord(
        within bound: TimestampBound, in pointer: RemotePointer, from start: Int64, deadline: MonotonicTime,
        completion: @escaping SearchCompletion
    ) {
        let read = orFail(completion) { [self] (entries: [ManifestEntry]) in
            findRecord(within: bound, among: entries, from: start, deadline: deadline, completion: completion)
        }
        readEntries(of: pointer, from: start, completion: verifyingAges(for: bound, then: read))
    }

    /// The largest timestamp of an entry or a block may be that of a deleted record. The search then goes on behind it.
    private func findRecord(
        within bound: TimestampBound, among entries: [ManifestEntry], from start: Int64, deadline: MonotonicTime,
        completion: @escaping SearchCompletion
    ) {
        guard bucket.environment.now < deadline else {
            return completion(.failure(.other("the search by time has timed out at offset \(start)")))
        }
        let goOn = { [self] (offset: Int64) in
            findRecord(within: bound, among: entries, from: offset, deadline: deadline, completion: completion)
        }
        let searchBlock = { [self] (block: BlockLocation) in
            let read = orFail(completion) { (bytes: [UInt8]) in
                let found = bytes.withUnsafeBytes { RecordBatches($0).firstRecord(within: bound, from: start) }
                if let found { completion(.success(found)) } else { goOn(block.offsets.upperBound) }
            }
            readBatches(of: block, completion: read)
        }
        guard let entry = entries.from(start).first(where: bound.mayMatch(entry:)) else {
            return completion(.success(nil))
        }
        let expanded = orFail(completion) { (extents: [ManifestEntry]) in
            let blocks = extents.filter(bound.mayMatch(entry:)).flatMap(\.blockLocations)
            guard let block = blocks.first(where: { $0.offsets.upperBound > start && bound.mayMatch(block: $0) }) else {
                return goOn(entry.offsets.upperBound)
            }
            searchBlock(block)
        }
        expand([entry], completion: verifyingAges(for: bound, then: expanded))
    }

    /// Passes entries on with verified ages, if the search depends on these.
    private func verifyingAges<Entries: Sequence<ManifestEntry>>(
        for bound: TimestampBound, then next: @escaping RemoteCompletion<[ManifestEntry]>
    ) -> RemoteCompletion<Entries> {
        orFail(next) { [bucket] (entries: Entries) in
            guard bound.usesWriteTimes else { return next(.success(Array(entries))) }
            bucket.uploadTimes.verify(Array(entries), completion: next)
        }
    }

    /// The indexes have the largest timestamp of everything but the first block, which may begin with deleted records.
    private func findMaxTimestamp(
        in pointer: RemotePointer, from start: Int64, deadline: MonotonicTime, completion: @escaping SearchCompletion
    ) {
        let find = { [self] (largest: Int64) in
            guard largest >= 0 else { return completion(.success(nil)) }
            let bound = TimestampBound(timestamp: largest, usesWriteTimes: false)
            findRecord(within: bound, in: pointer, from: start, deadline: deadline, completion: completion)
        }
        let read = orFail(completion) { [self] (entries: ArraySlice<ManifestEntry>) in
            guard let firstEntry = entries.first else { return completion(.success(nil)) }
            let listed = orFail(completion) { [self] (blocks: ArraySlice<BlockLocation>) in
                let later = blocks.dropFirst().map(\.maxTimestamp) + entries.dropFirst().map(\.index.maxTimestamp)
                let largestLater = later.max() ?? -1
                guard let first = blocks.first, first.maxTimestamp > largestLater else { return find(largestLater) }
                let downloaded = orFail(completion) { (bytes: [UInt8]) in
                    find(max(bytes.withUnsafeBytes { RecordBatches($0).maxTimestamp(from: start) }, largestLater))
                }
                readBatches(of: first, completion: downloaded)
            }
            readBlocks(of: firstEntry, from: start, completion: listed)
        }
        readEntries(of: pointer, from: start, completion: read)
    }

    private func findApproximateTimestamp(
        in pointer: RemotePointer, at offset: Int64, completion: @escaping SearchCompletion
    ) {
        let listed = orFail(completion) { (blocks: ArraySlice<BlockLocation>) in
            guard let block = blocks.first, block.maxTimestamp >= 0 else { return completion(.success(nil)) }
            completion(
                .success(TimestampedOffset(timestamp: block.maxTimestamp, offset: offset, leaderEpoch: .unknown)))
        }
        let read = orFail(completion) { [self] (entries: ArraySlice<ManifestEntry>) in
            guard let entry = entries.first else { return completion(.success(nil)) }
            readBlocks(of: entry, from: offset, completion: listed)
        }
        readEntries(of: pointer, from: offset, completion: read)
    }
}

extension [ManifestEntry] {
    /// The entries that have records from an offset on.
    fileprivate func from(_ offset: Int64) -> ArraySlice<ManifestEntry> { drop { $0.offsets.upperBound <= offset } }
}

extension ArraySlice<ManifestEntry> {
    /// The first entries, up to that in which the last transaction with records in `offsets` ends.
    fileprivate func deciding(_ offsets: Range<Int64>) -> ArraySlice<ManifestEntry> {
        if PlantedBug.laterAbortsNotGathered.isOn { return prefix(1) }
        guard let last = firstIndex(where: { $0.index.lastStableOffset >= offsets.upperBound }) else { return self }
        return self[...last]
    }
}

extension RemoteError {
    fileprivate static let notIndexed = RemoteError.other("its manifest has no index of these records")
}

/// Only the index of an extent covers records without a timestamp. A search for them therefore opens each page on its way,
/// and reads all blocks of a recent extent.
extension TimestampBound {
    fileprivate func mayMatch(entry: ManifestEntry) -> Bool {
        guard usesWriteTimes else { return entry.index.maxTimestamp >= timestamp }
        return entry.kind == .page || entry.index.retentionTimestamp >= timestamp
    }

    fileprivate func mayMatch(block: BlockLocation) -> Bool { usesWriteTimes || block.maxTimestamp >= timestamp }
}
