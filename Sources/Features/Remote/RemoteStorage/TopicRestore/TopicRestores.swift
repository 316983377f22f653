import MartletBytes
import MartletClocks
import MartletController
import MartletKafkaMessages
import MartletMetadata

/// Plans the restores of single topics, and advances them through the phases of `TopicRestore` while its broker is the
/// controller. The leaders download the records by themselves, as in any recovery from the bucket.
///
/// Each step may be repeated, and needs only the metadata and the pin. So another controller goes on after a crash.
public final class TopicRestores {
    public enum Preparation: Sendable {
        /// The pin is nil for a dry run.
        case planned(TopicRestorePlan, pin: RemoteObjectID?)
        /// An earlier request has begun this restore, which may have finished.
        case begun(topicID: UUID, point: String)
    }

    private struct BackupKey: Equatable {
        let topic: String
        let point: PointName
        let allowsDamage: Bool
    }

    private static let retryDelay = Interval.seconds(1)
    /// The time that an operator has to confirm a plan, before its backup has to be read again.
    private static let cacheLifetime = Interval.seconds(600)

    let bucket: Bucket
    let coordinators: any RestoreCoordinators
    private let metadata: any MetadataChannel
    private var image = ClusterImage.empty
    private var isController = false
    private var cached: (key: BackupKey, backup: TopicBackup)?
    /// The positions that are yet to be stored, by the pins of their restores.
    private var positions: [RemoteObjectID: [RestorePositionsRequest]] = [:]
    /// The topics for which a step is under way, or waits to be repeated.
    private var busy: Set<UUID> = []
    /// Why the last step has failed, by topic.
    public private(set) var problems: [UUID: String] = [:]

    public init(bucket: Bucket, metadata: any MetadataChannel, coordinators: any RestoreCoordinators) {
        self.bucket = bucket
        self.metadata = metadata
        self.coordinators = coordinators
    }

    // MARK: Planning

    /// Makes the plan for `Controller.beginRestore`. Unless this is a dry run, it also pins the point.
    public func prepare(
        _ request: RestoreTopicRequest, isDryRun: Bool, completion: @escaping RemoteCompletion<Preparation>
    ) {
        guard let store = image.remote.store else { return completion(.failure(.other("no backup is running"))) }
        // A plan shows the bucket as it is now. Only the request that confirms one uses what that has read.
        if isDryRun { cached = nil }
        let planned = orFail(completion) { [self] (preparation: Preparation) in
            guard !isDryRun, case .planned(let plan, _) = preparation else { return completion(.success(preparation)) }
            // Rounds have gone on while the plan was made.
            let round = image.remote.store?.round ?? store.round
            let pin = RemoteObjectID(store: store.id, round: round, random: bucket.environment.randomNumber())
            keep(plan.backup.positions, of: pin)
            bucket.pin(plan.backup.pinnedPoint, of: store.id, at: pin.topicPinKey) { result in
                completion(result.map { .planned(plan, pin: pin) })
            }
        }
        TopicRestorePlanner(request: request, image: image, store: store.id, restores: self, completion: planned).run()
    }

    func readBackup(
        of name: String, at point: PointName, in store: StoreID, allowsDamage: Bool,
        completion: @escaping RemoteCompletion<TopicBackup>
    ) {
        let key = BackupKey(topic: name, point: point, allowsDamage: allowsDamage)
        if let cached, cached.key == key { return completion(.success(cached.backup)) }
        let backupRead = orFail(completion) { [self] (backup: TopicBackup) in
            cached = (key, backup)
            bucket.environment.schedule(after: Self.cacheLifetime) { [weak self] in
                if self?.cached?.key == key { self?.cached = nil }
            }
            completion(.success(backup))
        }
        let pointRead = orFail(completion) { [self] (point: RestorePoint) in
            guard let topic = point.image.topics[name], point.image.isBackedUp(topic.id) else {
                let reason = "the topic's records were not backed up, because it had martlet.remote.backup.enable=false"
                return completion(.failure(.other("\(reason). If it was backed up earlier, give --at that time")))
            }
            let reader = TopicBackupReader(
                of: topic, in: point, allowsDamage: allowsDamage, store: store, bucket: bucket,
                replay: coordinators.makeReplay(for: topic))
            reader.run(completion: backupRead)
        }
        bucket.readPoint(at: BucketLayout.point(point, of: store), completion: pointRead)
    }

    // MARK: Advancing

    /// Takes the broker's newest metadata.
    public func update(_ image: ClusterImage, isController: Bool) {
        self.image = image
        self.isController = isController
        advance()
    }

    private func advance() {
        problems = problems.filter { isController && image.remote.isRestoring($0.key) }
        guard isController else { return }
        for topic in image.restoringTopics where !busy.contains(topic.id) {
            if let restore = image.remote.restores[topic.id], restore.phase == .restoringPositions {
                restorePositions(of: restore, in: topic.id, completion: beginStep(for: topic.id))
            } else if image.canFinishRestore(of: topic) {
                metadata.decide(completion: beginStep(for: topic.id)) { $0.finishRestore(of: topic.id) }
            }
        }
    }

    /// Returns the completion of the step.
    private func beginStep(for topicID: UUID) -> RemoteCompletion<Void> {
        busy.insert(topicID)
        return { [self] result in
            var wait = Interval.zero
            problems[topicID] = nil
            if case .failure(let error) = result {
                problems[topicID] = "\(error)"
                wait = Self.retryDelay
            }
            bucket.environment.schedule(after: wait) { [self] in
                busy.remove(topicID)
                advance()
            }
        }
    }

    private func restorePositions(
        of restore: TopicRestore, in topicID: UUID, completion: @escaping RemoteCompletion<Void>
    ) {
        let stored = orFail(completion) { [metadata] (_: RefusedGroups) in
            metadata.decide(completion: completion) { $0.notePositions(of: topicID) }
        }
        let isCopy = image.topics[topicID]?.name != restore.sourceName
        let read = orFail(completion) { [coordinators] (found: [RestorePositionsRequest]) in
            var requests = found.restorable(inCopy: isCopy)
            for index in requests.indices { requests[index].topicId = topicID }
            coordinators.send(all: requests, completion: stored)
        }
        readPositions(of: restore, completion: read)
    }

    private func readPositions(
        of restore: TopicRestore, completion: @escaping RemoteCompletion<[RestorePositionsRequest]>
    ) {
        if let known = positions[restore.pin] { return completion(.success(known)) }
        let pinRead = orFail(completion) { [self] (point: RestorePoint) in
            guard let topic = point.image.topics[restore.sourceName] else {
                return completion(.failure(.damaged(restore.pin.topicPinKey, reason: "lacks the topic")))
            }
            let replay = coordinators.makeReplay(for: topic)
            replay.load(topic: TopicName.consumerOffsets, of: point, from: bucket, allowsDamage: false) {
                [self] loaded in
                let result = loaded.flatMap { _ in replay.positions(committing: restore.committedProducers) }
                if case .success(let found) = result { keep(found, of: restore.pin) }
                completion(result)
            }
        }
        bucket.readPoint(at: restore.pin.topicPinKey, completion: pinRead)
    }

    private func keep(_ found: [RestorePositionsRequest], of pin: RemoteObjectID) {
        positions[pin] = found
        bucket.environment.schedule(after: Self.cacheLifetime) { [weak self] in self?.positions[pin] = nil }
    }
}
