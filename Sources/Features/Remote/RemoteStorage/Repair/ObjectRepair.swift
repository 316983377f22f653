import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletLogStorage
import MartletMetadata

/// Replaces the damaged entries of one partition's next manifest. Intact entries stay as they are.
///
/// 1. *Open* the pages that list a damaged object. The round writes new ones.
/// 2. *Confirm* the damage of each entry by reading it.
/// 3. *Copy* its offsets from the replicas' disks, and what they lack from its own intact blocks.
///
/// An entry stays in the manifest for the offsets that nobody has, so readers get an error there. The round commits the
/// result with its pointer, and a crash before that leaves only garbage.
final class ObjectRepair {
    private static let parallelReads = 8

    private let upload: PartitionUpload
    private let replicaLogs: any ReplicaLogs
    private let writer: ObjectWriter
    private let deadline: MonotonicTime
    /// Whether a replica was not asked for lack of time, or has not responded. It may have the records.
    private var hasSkippedReplica = false
    private var failedReplicas: Set<NodeID> = []
    private lazy var summary = upload.manifest?.summary

    init(of upload: PartitionUpload, replicaLogs: any ReplicaLogs, writer: ObjectWriter, deadline: MonotonicTime) {
        self.upload = upload
        self.replicaLogs = replicaLogs
        self.writer = writer
        self.deadline = deadline
    }

    private var bucket: Bucket { writer.bucket }
    private var isTimeUp: Bool { bucket.environment.now >= deadline }
    private var entries: [ManifestEntry] { upload.manifest?.entries ?? [] }

    private func isSuspected(_ entry: ManifestEntry) -> Bool { upload.damage.contains(entry.location.object) }

    /// It fails only if a request to the bucket does.
    func run(completion: @escaping RemoteCompletion<Void>) {
        guard upload.manifest != nil, !upload.damage.isEmpty, !isTimeUp else { return completion(.success(())) }
        let repaired = orFail(completion) { [self] in
            upload.damage.endExamination()
            completion(.success(()))
        }
        if PlantedBug.lostObjectNotUploaded.isOn { return repaired(.success(())) }
        let opened = orFail(completion) { [self] in
            entries.filter(isSuspected).forEach(limit: 1, repair, completion: repaired)
        }
        entries.filter { $0.kind == .page }.forEach(limit: Self.parallelReads, open, completion: opened)
    }

    private func open(_ page: ManifestEntry, done: @escaping RemoteCompletion<Void>) {
        bucket.readExtents(ofPage: page) { [self] result in
            switch result {
            case .success(let extents):
                if isSuspected(page) { record(.repaired, for: page) }
                if isSuspected(page) || extents.contains(where: isSuspected) { upload.replaceEntries(with: extents) }
            case .failure(let error) where error.isDamage:
                upload.damage.record(.suspected, for: page.location.object)
            case .failure(let error):
                return done(.failure(error))
            }
            done(.success(()))
        }
    }

    private func repair(_ entry: ManifestEntry, done: @escaping RemoteCompletion<Void>) {
        guard !isTimeUp, !upload.needsFullCopy else {
            record(.repairing, for: entry)
            return done(.success(()))
        }
        guard entry.kind != .page else { return replace(entry, done: done) }
        bucket.verify([entry.location, entry.abortsLocation].compactMap { $0 }) { [self] result in
            if result.isDamage { replace(entry, done: done) } else { done(result) }
        }
    }

    private func replace(_ entry: ManifestEntry, done: @escaping RemoteCompletion<Void>) {
        let copied = orFail(done) { [self] in
            remainders(of: entry).forEach(limit: 1, copyFromOwnBlocks, completion: done)
        }
        let copyFromReplica = { [self] (replica: NodeID, done: @escaping RemoteCompletion<Void>) in
            copy(entry, from: replica, startingAt: entry.offsets.lowerBound, done: done)
        }
        upload.replicas.forEach(limit: 1, copyFromReplica, completion: copied)
    }

    /// The parts of an entry that are not replaced yet.
    private func remainders(of entry: ManifestEntry) -> [ManifestEntry] {
        entries.filter { $0.location == entry.location && $0.offsets.overlaps(entry.offsets) }
    }

    private func record(_ state: ObjectDamage.State, for entry: ManifestEntry) {
        upload.damage.record(state, for: entry.location.object, offsets: entry.offsets)
    }

    // MARK: The disks

    private func copy(
        _ entry: ManifestEntry, from replica: NodeID, startingAt offset: Int64, done: @escaping RemoteCompletion<Void>
    ) {
        guard let part = remainders(of: entry).first(where: { $0.offsets.lowerBound >= offset }) else {
            return done(.success(()))
        }
        guard !isTimeUp, !failedReplicas.contains(replica) else {
            hasSkippedReplica = true
            return done(.success(()))
        }
        let copyRest = { [self] (next: Int64) in copy(entry, from: replica, startingAt: next, done: done) }
        replicaLogs.read(upload.partition.key, offsets: part.offsets, on: replica) { [self] result in
            guard case .success(let records) = result else {
                failedReplicas.insert(replica)
                return copyRest(offset)
            }
            guard let content = replacement(for: part, from: records) else { return copyRest(part.offsets.upperBound) }
            store(content, inPlaceOf: part, done: orFail(done) { copyRest(content.offsets.upperBound) })
        }
    }

    /// Returns nil unless the replica has records that the entry had.
    ///
    /// Where either copy was compacted, only the very same bytes will do. Other ones could lack the tombstone of a value
    /// that an earlier extent still has.
    private func replacement(for part: ManifestEntry, from records: ReplicaRecords) -> ExtentContent? {
        guard part.offsets.contains(records.startOffset) else { return nil }
        let wanted = records.startOffset..<part.offsets.upperBound
        guard var content = try? ExtentContent(records.batches, wanted: wanted) else { return nil }
        let aborted = records.aborted.filter { content.offsets.contains($0.lastOffset) }
        let isIdentical =
            content.bytes.count == part.location.bytes.count && content.bytes.checksum == part.location.checksum
        if isIdentical {
            // The disk has more if the records of an aborted transaction were deleted before their upload.
            guard aborted.count >= part.index.abortCount else { return nil }
        } else {
            guard !content.hasGaps, !part.hasGaps else { return nil }
            // A replica that has missed an unclean election may have other records at these offsets.
            guard summary?.admits(content.lastEpoch, at: content.offsets.upperBound - 1) == true else { return nil }
        }
        content.takePlace(within: part, aborted: aborted)
        return content
    }

    private func store(_ content: ExtentContent, inPlaceOf part: ManifestEntry, done: @escaping RemoteCompletion<Void>)
    {
        let written = orFail(done) { [self] (location: ObjectRange) in
            let before = part.share(of: 0..<content.offsets.lowerBound)
            let after = part.share(of: content.offsets.upperBound..<Int64.max)
            upload.replaceEntries(with: [before, content.entry(.extent, at: location), after].compactMap { $0 })
            upload.damage.record(.repaired, for: part.location.object, offsets: content.offsets)
            done(.success(()))
        }
        writer.write(content.payload, completion: written)
    }

    // MARK: What no disk has

    /// The damage of an extent may lie in blocks that a disk has replaced, or whose records are deleted.
    private func copyFromOwnBlocks(_ part: ManifestEntry, done: @escaping RemoteCompletion<Void>) {
        let blocks = part.blockLocations
        let read = { [bucket] (block: BlockLocation, done: @escaping RemoteCompletion<[UInt8]>) in
            bucket.getBatches(in: block.offsets, at: block.range) { done($0.isDamage ? .success([]) : $0) }
        }
        let downloaded = orFail(done) { [self] (batches: [[UInt8]]) in
            let damaged = zip(blocks, batches).filter { $1.isEmpty }.map(\.0.offsets)
            if let first = damaged.first, let last = damaged.last {
                return giveUp(first.lowerBound..<last.upperBound, of: part, done: done)
            }
            storeOwnBatches(Array(batches.joined()), of: part, done: done)
        }
        blocks.map(limit: Self.parallelReads, read, completion: downloaded)
    }

    private func storeOwnBatches(_ batches: [UInt8], of part: ManifestEntry, done: @escaping RemoteCompletion<Void>) {
        guard let intact = try? ExtentContent(batches, wanted: part.offsets), intact.offsets == part.offsets else {
            return giveUp(part.offsets, of: part, done: done)
        }
        let listed = orFail(done) { [self] (aborted: [AbortedTransaction]) in
            var content = intact
            content.takePlace(of: [part], aborted: aborted)
            store(content, inPlaceOf: part, done: done)
        }
        guard let location = part.abortsLocation else { return listed(.success([])) }
        bucket.readAborts(at: location) { [self] result in
            if result.isDamage { giveUp(part.offsets, of: part, done: done) } else { listed(result) }
        }
    }

    private func giveUp(_ offsets: Range<Int64>, of part: ManifestEntry, done: RemoteCompletion<Void>) {
        let isCompacted = upload.cut.isCompacted || part.hasGaps
        if isCompacted, !upload.cut.hasRemoteRecords { upload.needsFullCopy = true }
        let mayBeRepaired = upload.needsFullCopy || hasSkippedReplica
        upload.damage.record(mayBeRepaired ? .repairing : .lost, for: part.location.object, offsets: offsets)
        done(.success(()))
    }
}

extension ManifestEntry {
    /// The part within a range, with an estimate of its size. Bytes that counted twice would make `retention.bytes` delete early.
    fileprivate func share(of range: Range<Int64>) -> ManifestEntry? {
        guard var part = clamped(to: range) else { return nil }
        part.size = Int64(Double(size) * Double(part.offsets.count) / Double(offsets.count))
        return part
    }
}
