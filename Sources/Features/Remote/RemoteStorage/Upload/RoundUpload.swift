import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletController
import MartletMetadata

/// A broker's uploads in one round. The steps follow each other, each for all partitions:
///
/// 1. *Load* the previous manifests that are not cached, and apply retention to those of tiered partitions.
///    Then repair damaged objects, and end the tiering where it is turned off.
/// 2. *Upload* the new records. Partitions take turns until the time is up.
/// 3. *Write* the pages and the new manifests.
/// 4. *Commit* the new pointers to the metadata.
///
/// Nothing refers to the new objects before step 4. A crash or a failed request leaves only garbage, and the next round
/// goes on from the pointers. A partition whose log cannot be read keeps what it has uploaded so far.
final class RoundUpload {
    /// Each of these has up to `ExtentContent.largest` bytes in memory.
    private static let parallelExtents = 4

    private let uploads: [PartitionUpload]
    private let writer: ObjectWriter
    private let formatLevel: FormatLevel
    private let deadline: MonotonicTime
    /// Repairs and requests to replicas get half of the time, so that new records are uploaded too.
    private let repairDeadline: MonotonicTime
    private let logs: any LeaderLogs
    private let replicaLogs: any ReplicaLogs
    private let rebuilder: ManifestRebuilder
    private let manifestWriter: ObjectWriter
    private let metadata: any MetadataChannel
    private let cache: ManifestCache
    private let completion: RemoteCompletion<Void>
    private let turns = WorkQueue(limit: RoundUpload.parallelExtents)
    private let recordPacks: PackWriter
    /// Manifests have packs of their own. An idle partition keeps its manifest's pack, which must not keep records.
    private let manifestPacks: PackWriter
    private var commits: [(commit: PointerCommit, upload: PartitionUpload)] = []
    /// The first request to the bucket that has failed in step 2.
    private var failure: RemoteError?
    /// Why partitions have stopped before their cuts.
    private(set) var problems: [(partition: TopicIDPartition, error: RemoteError)] = []

    /// - Parameter deadline: no further manifest is loaded and no further extent is read after this time.
    init(
        _ uploads: [PartitionUpload], writer: ObjectWriter, formatLevel: FormatLevel, deadline: MonotonicTime,
        logs: any LeaderLogs, replicaLogs: any ReplicaLogs, metadata: any MetadataChannel, cache: ManifestCache,
        completion: @escaping RemoteCompletion<Void>
    ) {
        self.uploads = uploads
        self.writer = writer
        self.formatLevel = formatLevel
        self.deadline = deadline
        self.logs = logs
        self.metadata = metadata
        self.cache = cache
        self.completion = completion
        recordPacks = PackWriter(writer)
        self.replicaLogs = replicaLogs
        let now = writer.bucket.environment.now
        repairDeadline = now + .milliseconds((deadline - now).milliseconds / 2)
        rebuilder = ManifestRebuilder(bucket: writer.bucket, logs: logs)
        manifestWriter = writer.forManifests(at: formatLevel)
        manifestPacks = PackWriter(manifestWriter)
    }

    private var isTimeUp: Bool { writer.bucket.environment.now >= deadline }

    func run() {
        // Otherwise the same partitions would be left out of each round whose time does not suffice.
        let first = uploads.isEmpty ? 0 : Int(writer.bucket.environment.randomNumber() % UInt64(uploads.count))
        let order = Array(uploads[first...] + uploads[..<first])
        let prepared = orFail(completion) { [self] in uploadRecords(of: order) }
        let repaired = orFail(completion) { [self] in
            order.forEach(limit: Bucket.parallelRequests, applyTieringSetting, completion: prepared)
        }
        let loaded = orFail(completion) { [self] in
            order.forEach(limit: Self.parallelExtents, repair, completion: repaired)
        }
        let load = { [self] (upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) in
            loadManifest(of: upload, done: orFail(done) { [self] in enforceRetention(of: upload, done: done) })
        }
        order.forEach(limit: Bucket.parallelRequests, load, completion: loaded)
    }

    // MARK: Loading

    private func loadManifest(of upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        guard let location = upload.previous.manifest else {
            upload.begin(with: Manifest())
            return done(.success(()))
        }
        if let cached = cache.manifest(of: upload.partition.key) {
            upload.begin(with: cached)
            return done(.success(()))
        }
        guard !isTimeUp else { return done(.success(())) }
        writer.bucket.readManifest(at: location) { [self] result in
            switch result {
            case .success(let manifest) where manifest.summary == nil:
                // It is of version 0. A full copy gives the records their indexes.
                upload.begin(with: nil)
            case .success(let manifest):
                cache.set(manifest, of: upload.partition.key, at: location)
                upload.begin(with: manifest)
            case .failure(let error) where error.isDamage:
                upload.damage.record(.suspected, for: location.object)
                if upload.previous.isTiered { return rebuild(location, of: upload, done: done) }
                // The disk has all records, so a full copy repairs the backup.
                problems.append((upload.partition.key, error))
                upload.begin(with: nil)
            case .failure(let error):
                return done(.failure(error))
            }
            done(.success(()))
        }
    }

    private func rebuild(_ lost: ObjectRange, of upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        rebuilder.rebuild(lost, of: upload) { [self] result in
            switch result {
            case .success(let manifest): upload.begin(with: manifest)
            case .failure(let error): problems.append((upload.partition.key, error))
            }
            done(.success(()))
        }
    }

    private func enforceRetention(of upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        let bucket = writer.bucket
        while true {
            let undecided = upload.enforceRetention()
            guard let undecided, !isTimeUp else { break }
            if undecided.kind == .page { return enforceRetention(of: upload, within: undecided, done: done) }
            guard let verified = bucket.uploadTimes.verified(undecided) else {
                // A listing can take longer than a round. The uploads must not wait for it, so a later round decides.
                bucket.uploadTimes.prefetch(for: undecided)
                break
            }
            upload.replaceEntries(with: [verified])
        }
        done(.success(()))
    }

    private func enforceRetention(
        of upload: PartitionUpload, within page: ManifestEntry, done: @escaping RemoteCompletion<Void>
    ) {
        writer.bucket.readExtents(ofPage: page) { [self] result in
            switch result {
            case .success(let extents):
                upload.replaceEntries(with: extents)
                enforceRetention(of: upload, done: done)
            case .failure(let error) where error.isDamage:
                upload.damage.record(.suspected, for: page.location.object)
                problems.append((upload.partition.key, error))
                done(.success(()))
            case .failure(let error):
                done(.failure(error))
            }
        }
    }

    private func repair(_ upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        ObjectRepair(of: upload, replicaLogs: replicaLogs, writer: writer, deadline: repairDeadline).run(
            completion: done)
    }

    // MARK: Turning tiering on and off

    private func applyTieringSetting(to upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        guard let offsets = upload.manifest?.offsets else { return done(.success(())) }
        if upload.isEndingTiering { return endTiering(of: upload, done: done) }
        guard upload.isBeginningTiering else { return done(.success(())) }
        logs.summarize(upload.partition, before: offsets.upperBound) { [self] result in
            switch result {
            case .success(let summary):
                upload.addProducers(of: summary)
            case .failure(let error):
                problems.append((upload.partition.key, error))
                upload.cancel()
            }
            done(.success(()))
        }
    }

    /// Unless all replicas say where their disks begin, a later round asks again.
    private func endTiering(of upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        guard writer.bucket.environment.now < repairDeadline else { return done(.success(())) }
        let ask = { [replicaLogs] (replica: NodeID, responded: @escaping RemoteCompletion<ReplicaRecords>) in
            replicaLogs.read(upload.partition.key, offsets: 0..<0, on: replica, completion: responded)
        }
        upload.replicas.map(limit: .max, ask) { result in
            let offsets = (try? result.get())?.compactMap(\.finalRemoteEndOffset) ?? []
            if offsets.count == upload.replicas.count { upload.endTiering(remoteEndOffsets: offsets) }
            done(.success(()))
        }
    }

    // MARK: Records

    private func uploadRecords(of order: [PartitionUpload]) {
        for upload in order { queueTurn(of: upload) }
        turns.whenIdle { [self] in
            if let failure { return completion(.failure(failure)) }
            recordPacks.flush(completion: orFail(completion, then: writeManifests))
        }
    }

    private func queueTurn(of upload: PartitionUpload) {
        guard let offsets = upload.missingOffsets else { return }
        turns.add { [self] done in
            guard failure == nil, !isTimeUp else { return done() }
            logs.readExtent(of: upload.partition, offsets: offsets) { [self] result in
                switch result {
                case .success(let content): append(content, to: upload, done: done)
                case .failure(let error):
                    problems.append((upload.partition.key, error))
                    done()
                }
            }
        }
    }

    /// A range with gaps is never appended, because compaction may have left them:
    ///
    /// 1. The bucket has a value for some key.
    /// 2. During an outage the key gets a tombstone, which compaction later removes with the value.
    /// 3. The bucket would keep the value for ever. Likewise it could keep an aborted batch, and miss its marker.
    ///
    /// A tiered log is not compacted. Its gaps come from a recovery or a mirror, and no copy ever had records in them.
    private func append(_ content: ExtentContent?, to upload: PartitionUpload, done: @escaping () -> Void) {
        let allowsGaps = upload.previous.isTiered || PlantedBug.compactedRangeAppended.isOn
        guard var content, !content.hasGaps || allowsGaps else {
            upload.needsFullCopy = true
            return done()
        }
        let clocks = writer.bucket.environment
        upload.summarize(&content, now: clocks.wallTime, expiryTime: clocks.expiryTime)
        // The small rest of a busy partition is not packed. Its merge would cost a request too.
        let isPacked = content.bytes.count < ExtentContent.smallLimit && !upload.isBusy
        let written: RemoteCompletion<ObjectRange> = { [self, content] result in
            switch result {
            case .success(let location):
                upload.append(content.entry(isPacked ? .packedExtent : .extent, at: location))
                queueTurn(of: upload)
            case .failure(let error):
                failure = failure ?? error
            }
            done()
        }
        if isPacked {
            recordPacks.add(content.payload, completion: written)
        } else {
            writer.write(content.payload, completion: written)
        }
    }

    // MARK: Manifests

    private func writeManifests() {
        let written = orFail(completion) { [self] in
            manifestPacks.flush(completion: orFail(completion, then: commitPointers))
        }
        for upload in uploads { upload.storeSummary() }
        let changed = uploads.filter(\.hasChanged)
        changed.forEach(limit: Self.parallelExtents, writeManifest, completion: written)
    }

    private func writeManifest(of upload: PartitionUpload, done: @escaping RemoteCompletion<Void>) {
        if let extents = upload.extentsForPage {
            let written = orFail(done) { [self] (location: ObjectRange) in
                upload.replaceByPage(extents, at: location)
                writeManifest(of: upload, done: done)
            }
            return manifestWriter.write(Manifest(entries: extents).encoded(at: formatLevel), completion: written)
        }
        guard let manifest = upload.manifest, !manifest.entries.isEmpty else {
            commits.append((upload.commit(manifestAt: nil), upload))
            return done(.success(()))
        }
        manifestPacks.add(manifest.encoded(at: formatLevel)) { [self] result in
            done(result.map { commits.append((upload.commit(manifestAt: $0), upload)) })
        }
    }

    // MARK: Committing

    /// Each entry of the metadata log is small, so that elections can pass between them.
    private func commitPointers() {
        let starts = stride(from: 0, to: commits.count, by: RemoteImage.pointersPerRecord)
        let groups = starts.map { Array(commits[$0...].prefix(RemoteImage.pointersPerRecord)) }
        groups.forEach(limit: 1, commit, completion: completion)
    }

    private func commit(
        _ group: [(commit: PointerCommit, upload: PartitionUpload)], done: @escaping RemoteCompletion<Void>
    ) {
        let requested = group.map(\.commit)
        let store = writer.store
        metadata.decide { controller in
            controller.commitPointers(requested, in: store)
        } completion: { [self] verdicts in
            guard let verdicts else { return done(.failure(.metadataNotStored)) }
            for ((commit, upload), isAccepted) in zip(group, verdicts) where isAccepted {
                upload.isCommitted = true
                cache.set(upload.manifest ?? Manifest(), of: commit.partition, at: commit.next.manifest)
            }
            done(.success(()))
        }
    }
}
