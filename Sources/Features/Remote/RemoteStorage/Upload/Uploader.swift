import MartletBytes
import MartletClocks
import MartletMetadata

/// Uploads the partitions that one broker leads: their new records in each round, and rewrites between the rounds.
public final class Uploader {
    private let bucket: Bucket
    private let logs: any LeaderLogs
    private let replicaLogs: any ReplicaLogs
    private let metadata: any MetadataChannel
    private let cache = ManifestCache()
    private let rewriter: LogRewriter
    /// nil between the rounds.
    private var running: RoundUpload?
    /// What this broker's reads have met since the last round, and its unfinished repairs.
    private var suspected: Set<DamagedObject> = []
    /// For the driver: what the last round has found out, and what this broker suspects in the partitions of others.
    private var damageReports: [ObjectDamage] = []

    /// - Parameter onRewriteFailure: is called when a merge or a full copy has failed. A later round repeats it.
    public init(
        bucket: Bucket, logs: any LeaderLogs, replicaLogs: any ReplicaLogs, metadata: any MetadataChannel,
        onRewriteFailure: @escaping (TopicIDPartition, RemoteError) -> Void
    ) {
        self.bucket = bucket
        self.logs = logs
        self.replicaLogs = replicaLogs
        self.metadata = metadata
        rewriter = LogRewriter(logs: logs, bucket: bucket)
        rewriter.onFailure = onRewriteFailure
    }

    /// The oldest round in the names of objects that this broker has yet to commit. The driver keeps the fence from passing
    /// it. Otherwise a full copy that takes longer than a quarter window would be refused, and begin again for ever.
    public var oldestRewriteRound: Int64? { rewriter.oldestRound }

    /// Has the next round repair an object, or pass it on to its partition's leader.
    public func suspect(_ object: DamagedObject) {
        if suspected.count < DamagedObject.mostPerRound { suspected.insert(object) }
    }

    /// Returns what the driver has to be told after an upload.
    public func takeDamageReports() -> [ObjectDamage] { exchange(&damageReports, with: []) }

    /// Uploads the partitions up to their cuts, and commits their pointers.
    ///
    /// - Parameters:
    ///   - image: this broker's metadata, which may not show the round yet.
    ///   - damaged: the objects to repair. Those of partitions without a cut are ignored.
    ///   - timeLimitMs: after this time, what has been uploaded is committed.
    ///   - completion: gets the first problem. Other partitions may have reached their cuts all the same.
    public func upload(
        _ cuts: [PartitionCut], in round: RoundID, image: ClusterImage, damaged: [DamagedObject], timeLimitMs: Int64,
        completion: @escaping RemoteCompletion<Void>
    ) {
        guard running == nil else { return completion(.failure(.other("it is still uploading an earlier round"))) }
        guard var store = image.remote.store, store.id == round.store else {
            return completion(.failure(.other("its metadata does not have the store \(round.store)")))
        }
        store.round = round.number
        let backedUp = cuts.filter { image.isBackedUp($0.partition.key.topicID) }
        let ownSuspects = exchange(&suspected, with: []).sorted()
        let uploads = prepareUploads(of: backedUp, damaged: damaged + ownSuspects, image: image, store: store)

        let finish: RemoteCompletion<Void> = { [self] result in
            let problem = running?.problems.first
            running = nil
            damageReports = ownSuspects.map { ObjectDamage($0, state: .suspected) } + uploads.flatMap(\.damageReports)
            // The next round may have another driver, which a listing would not tell of a corrupt object.
            for report in damageReports where report.state == .repairing { suspect(report.id) }
            guard case .success = result else { return completion(result) }
            beginRewrites(of: backedUp, after: uploads, store: store)
            guard let problem else { return completion(result) }
            completion(.failure(.other("\(image.topics.name(of: problem.partition)): \(problem.error)")))
        }
        let upload = RoundUpload(
            uploads, writer: ObjectWriter(bucket: bucket, store: store.id, round: round.number),
            formatLevel: image.formatLevel, deadline: bucket.environment.now + .milliseconds(timeLimitMs), logs: logs,
            replicaLogs: replicaLogs, metadata: metadata, cache: cache, completion: finish)
        running = upload
        // Pointers must never refer to objects in another bucket than the one that the other brokers read.
        bucket.readIdentity(of: store.id, completion: orFail(finish) { _ in upload.run() })
    }

    private func prepareUploads(
        of cuts: [PartitionCut], damaged: [DamagedObject], image: ClusterImage, store: RemoteStore
    ) -> [PartitionUpload] {
        let led = Set(cuts.map(\.partition.key))
        cache.keep(only: led, asIn: image.remote)
        rewriter.keep(only: led)
        rewriter.currentRound = store.round
        let damagedByPartition = Dictionary(grouping: damaged, by: \.partition)
        let uploads = cuts.map { cut in
            let key = cut.partition.key
            let upload = PartitionUpload(
                cut: cut, previous: image.remote[key], rewrite: rewriter.takeFinished(for: cut, in: store),
                store: store,
                replicas: image.topics[key]?.replicasFromLeaderOn ?? [])
            for id in damagedByPartition[key] ?? [] { upload.damage.record(.suspected, for: id.object) }
            return upload
        }
        return uploads.filter(\.isDue)
    }

    private func beginRewrites(of cuts: [PartitionCut], after uploads: [PartitionUpload], store: RemoteStore) {
        for upload in uploads where upload.needsFullCopy || upload.needsCopyBeforeTiering {
            rewriter.begin(.fullCopy, of: upload.partition, in: store.id)
        }
        for cut in cuts {
            guard let manifest = cache.manifest(of: cut.partition.key),
                let plan = RewritePlan(for: manifest, cut: cut, store: store)
            else { continue }
            rewriter.begin(plan, of: cut.partition, in: store.id)
        }
    }
}

extension PartitionState {
    fileprivate var replicasFromLeaderOn: [NodeID] {
        replicas.filter { $0 == leader } + replicas.filter { $0 != leader }
    }
}
