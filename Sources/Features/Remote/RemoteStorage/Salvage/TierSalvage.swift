import MartletBytes
import MartletClocks
import MartletController
import MartletLogStorage
import MartletMetadata

/// Skips the damage of a tiered partition, whose records stay in the bucket. It *uploads* the extents that `SalvageReader`
/// changes and a new manifest, and *replaces* the pointer. The recovery then begins again, and meets no damage.
///
/// A crash leaves only garbage.
final class TierSalvage {
    /// The round in the names of the new objects, once it is known.
    private(set) var round: Int64?
    private let partition: TopicIDPartition
    private let pointer: RemotePointer
    private let reader: SalvageReader
    private let bucket: Bucket
    private let metadata: any MetadataChannel
    private var manifest = Manifest()
    private var summary = LogSummary()

    init(
        of partition: TopicIDPartition, pointer: RemotePointer, reader: SalvageReader, bucket: Bucket,
        metadata: any MetadataChannel
    ) {
        self.partition = partition
        self.pointer = pointer
        self.reader = reader
        self.bucket = bucket
        self.metadata = metadata
    }

    func run(completion: @escaping RemoteCompletion<Void>) {
        metadata.decide { controller in
            ControllerResult(reply: controller.image)
        } completion: { [self] image in
            guard let image, let store = image.remote.store else { return completion(.failure(.metadataNotStored)) }
            round = store.round
            let writer = ObjectWriter(bucket: bucket, store: store.id, round: store.round)
            let written = orFail(completion) { [self] (location: ObjectRange) in
                replacePointer(manifestAt: location, completion: completion)
            }
            let salvaged = orFail(completion) { [self] in
                manifest.encodedSummary = summary.encoded
                let level = image.formatLevel
                writer.forManifests(at: level).write(manifest.encoded(at: level), completion: written)
            }
            let listed = orFail(completion) { [self] (extents: [ManifestEntry]) in
                extents.forEach(limit: 1, { [self] in salvage($0, writer: writer, done: $1) }, completion: salvaged)
            }
            reader.listExtents(completion: listed)
        }
    }

    private func salvage(_ extent: ManifestEntry, writer: ObjectWriter, done: @escaping RemoteCompletion<Void>) {
        let read = orFail(done) { [self] (salvaged: SalvageReader.Content) in
            guard var content = try? ExtentContent(salvaged.batches, wanted: extent.offsets),
                content.offsets == extent.offsets
            else {
                return done(
                    .failure(.other("its extent at offset \(extent.offsets.lowerBound) does not fit its manifest")))
            }
            content.summarize(into: &summary, now: bucket.environment.wallTime)
            let index = content.entry(extent.kind, at: extent.location).index
            // An intact extent may list an aborted transaction whose first records are lost.
            if salvaged.isIntact, index.abortsChecksum == extent.index.abortsChecksum {
                var kept = extent
                kept.index.lastStableOffset = index.lastStableOffset
                manifest.append(kept)
                return done(.success(()))
            }
            let written = orFail(done) { [self, content] (location: ObjectRange) in
                var replacement = content.entry(.extent, at: location)
                replacement.index.retentionTimestamp = extent.index.retentionTimestamp
                replacement.index.isAgeVerified = extent.index.isAgeVerified
                manifest.append(replacement)
                done(.success(()))
            }
            writer.write(content.payload, completion: written)
        }
        reader.read(extent, completion: read)
    }

    private func replacePointer(manifestAt location: ObjectRange, completion: @escaping RemoteCompletion<Void>) {
        var next = pointer
        next.manifest = location
        next.size = manifest.size
        next.recovery?.skipsDamage = false
        if reader.lacksMarkers { next.recovery?.abortsTransactions = true }
        let change = PointerChange(partition, to: next)
        metadata.decide { [pointer] controller in
            let remote = controller.image.remote
            // Garbage collection may have deleted the objects of a round below the fence.
            let hasObjects = remote.store.map { $0.id == location.object.store && $0.fence <= location.object.round }
            let isCurrent = remote[change.partition] == pointer && hasObjects == true
            return ControllerResult(records: isCurrent ? [.remote(.pointers([change]))] : [], reply: isCurrent)
        } completion: { (isReplaced: Bool?) in
            completion(isReplaced == true ? .success(()) : .failure(.metadataNotStored))
        }
    }
}
