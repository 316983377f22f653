import MartletBytes
import MartletLogStorage
import MartletMetadata

/// Makes a manifest for a tiered partition whose own has lost both copies, as when the bucket is set back in time.
///
/// The older records are listed by the manifest of an earlier restore point. For the newer ones the lost manifest stands in
/// as a page, which `ObjectRepair` then replaces like any damaged entry. One instance serves one round.
final class ManifestRebuilder {
    /// The most points that are tried for one partition, and that are kept in memory.
    private static let mostPoints = 16

    private let bucket: Bucket
    private let logs: any LeaderLogs
    /// One read at a time, so that the partitions share them.
    private let reads = WorkQueue(limit: 1)
    private var points: [StoreID: PointList] = [:]
    private var pointers: [PointName: RemoteImage] = [:]

    init(bucket: Bucket, logs: any LeaderLogs) {
        self.bucket = bucket
        self.logs = logs
    }

    func rebuild(_ lost: ObjectRange, of upload: PartitionUpload, completion: @escaping RemoteCompletion<Manifest>) {
        let pointer = upload.previous
        let found = orFail(completion) { [logs] (earlier: Manifest) in
            let summarized = orFail(completion) { (summary: LogSummary) in
                var manifest = Self.extend(earlier, to: pointer, with: lost)
                manifest.encodedSummary = summary.encoded
                // Whether that has happened is not known, and it must not happen twice.
                manifest.isDeletionOnDisableApplied = true
                completion(.success(manifest))
            }
            logs.summarize(upload.partition, before: pointer.offsets.upperBound, completion: summarized)
        }
        findManifest(
            of: upload.partition.key, in: lost.object.store, before: lost.object.round, attempts: Self.mostPoints,
            completion: found)
    }

    private static func extend(_ earlier: Manifest, to pointer: RemotePointer, with lost: ObjectRange) -> Manifest {
        var manifest = Manifest(entries: earlier.entries.compactMap { $0.clamped(to: pointer.offsets) })
        if manifest.offsets?.lowerBound != pointer.offsets.lowerBound { manifest = Manifest() }
        let rest = (manifest.offsets?.upperBound ?? pointer.offsets.lowerBound)..<pointer.offsets.upperBound
        guard !rest.isEmpty else { return manifest }
        // The lost records may include abort markers, so a reader of an open transaction must not pass over the page.
        let index = EntryIndex(
            maxTimestamp: pointer.maxTimestamp, retentionTimestamp: pointer.maxTimestamp, lastStableOffset: -1,
            abortCount: 1)
        manifest.append(
            ManifestEntry(
                kind: .page, offsets: rest, lastEpoch: pointer.lastEpoch, hasGaps: false,
                size: max(pointer.size &- manifest.size, 0), location: lost, index: index))
        return manifest
    }

    /// Finds the newest readable manifest from before a round. It is empty if there is none.
    private func findManifest(
        of partition: TopicIDPartition, in store: StoreID, before round: Int64, attempts: Int,
        completion: @escaping RemoteCompletion<Manifest>
    ) {
        guard attempts > 0 else { return completion(.success(Manifest())) }
        let read = orFail(completion) { [self] (remote: RemoteImage?) in
            // A manifest from before the tiering may have records that compaction has removed since.
            guard let pointer = remote?[partition], pointer.isTiered, let location = pointer.manifest else {
                return completion(.success(Manifest()))
            }
            bucket.readManifest(at: location) { [self] result in
                guard result.isDamage else { return completion(result) }
                findManifest(
                    of: partition, in: location.object.store, before: location.object.round, attempts: attempts - 1,
                    completion: completion)
            }
        }
        reads.add { [self] done in
            readPointers(in: store, before: round) { result in
                read(result)
                done()
            }
        }
    }

    /// Reads the pointers of the newest intact point from before a round; nil if there is none.
    private func readPointers(
        in store: StoreID, before round: Int64, completion: @escaping RemoteCompletion<RemoteImage?>
    ) {
        guard let list = points[store] else {
            let listed = orFail(completion) { [self] (list: PointList) in
                points[store] = list
                readPointers(in: store, before: round, completion: completion)
            }
            return bucket.listPoints(of: store, completion: listed)
        }
        guard let name = list.retained.last(where: { $0.round < round }) else { return completion(.success(nil)) }
        if let known = pointers[name] { return completion(.success(known)) }
        let read = orFail(completion) { [self] (point: RestorePoint) in
            if pointers.count < Self.mostPoints { pointers[name] = point.image.remote }
            completion(.success(point.image.remote))
        }
        bucket.readPoint(at: BucketLayout.point(name, of: store)) { [self] result in
            guard result.isDamage else { return read(result) }
            readPointers(in: store, before: name.round, completion: completion)
        }
    }
}
