import MartletBytes
import MartletMetadata
import MartletObjectStorage

/// Deletes what no restore point needs any more. One rule covers retention, rewrites, deleted topics and failed uploads:
///
/// **An object is deleted if its round is below the fence of a point, and no point from the floor up to that one, no pin and
/// not the present metadata refers to it.** `CollectionScope` chooses that point, which is usually the floor itself.
///
/// Each later pointer was made from one of that point, and from objects that the controller has checked against that fence
/// or a higher one. So none can refer to such an object, and a collection may pause, crash or run twice. It writes nothing,
/// and therefore works in a full store. The pointers of a restored topic are the exception, which `TopicPins` covers.
///
/// Damage does not stop it, because the repair may need the space. It only keeps more: the expired points of
/// `OlderCopySearch`, and all that an unreadable manifest may refer to.
public final class GarbageCollection {
    public struct Outcome: Sendable {
        public var deletedObjects = 0
        public var deletedBytes = 0
        /// Extents and manifests that are needed, and that the bucket lacks.
        public let damage: [Damage]
    }

    /// A collection with more references in memory scans no further point.
    private static let mostReferences = 1_000_000

    private let bucket: Bucket
    private let store: RemoteStore
    /// The round of the oldest point that is kept.
    private let floor: Int64
    private let scope: CollectionScope
    private let expiredPoints: [PointName]
    private let presentImage: ClusterImage
    private let scan: ReferenceScan
    /// The first point of the scope, once it has been read.
    private var oldestPoint: RestorePoint?

    init(of store: RemoteStore, after round: RoundOutcome, bucket: Bucket) {
        let points = round.earlierPoints.all
        self.bucket = bucket
        self.store = store
        floor = round.point.floor
        scope = CollectionScope(after: round)
        expiredPoints = points.filter { $0.round < round.point.floor }
        presentImage = round.image
        scan = ReferenceScan(bucket: bucket)
    }

    /// Scans the present metadata, the pins and the points of the scope, and then deletes the garbage.
    ///
    /// The rule would be safe without the present metadata, unless a clone of the cluster has written the floor point
    /// unnoticed. It comes first, so that the damage which it shares with a point counts as its own.
    func run(completion: @escaping RemoteCompletion<Outcome>) {
        let pinsScanned = orFail(completion) { [self] in
            scanPoints(scope.points[...], fence: nil, completion: completion)
        }
        scan.add(presentImage, completion: orFail(completion) { [self] in scanPins(completion: pinsScanned) })
    }

    private func scanPins(completion: @escaping RemoteCompletion<Void>) {
        // Such a collection deletes nothing, and only looks for damage.
        if scope.points.isEmpty, !scope.reachesPresent { return completion(.success(())) }
        let listed = orFail(completion) { [self] (borrowers: [StoreID]) in
            borrowers.forEach(limit: 1, scanPin, completion: completion)
        }
        bucket.listBorrowers(of: store.id, completion: listed)
    }

    private func scanPin(of borrower: StoreID, done: @escaping RemoteCompletion<Void>) {
        scan.addPin(at: BucketLayout.pin(of: borrower, in: store.id), completion: done)
    }

    /// - Parameter fence: that of the point which was scanned last.
    private func scanPoints(
        _ names: ArraySlice<PointName>, fence: Int64?, completion: @escaping RemoteCompletion<Outcome>
    ) {
        guard let name = names.first else {
            return compareWithBucket(fence: scope.reachesPresent ? store.fence : fence, completion: completion)
        }
        guard fence == nil || scan.references.count < Self.mostReferences else {
            return compareWithBucket(fence: fence, completion: completion)
        }
        let key = BucketLayout.point(name, of: store.id)
        let read = orFail(completion) { [self] (point: RestorePoint) in
            if oldestPoint == nil { oldestPoint = point }
            let scanned = orFail(completion) { [self] in
                scanPoints(names.dropFirst(), fence: point.fence, completion: completion)
            }
            scan.add(point.image, from: key, completion: scanned)
        }
        bucket.readPoint(at: key, completion: read)
    }

    private func compareWithBucket(fence: Int64?, completion: @escaping RemoteCompletion<Outcome>) {
        let listed = orFail(completion) { [self] (sizes: [RemoteObjectID: Int]) in
            let outcome = Outcome(damage: scan.damage(given: sizes))
            guard let fence else { return completion(.success(outcome)) }
            let expired = orFail(completion) { [self] in
                deleteGarbage(among: sizes, below: fence, addingTo: outcome, completion: completion)
            }
            let searched = orFail(completion) { [self] (kept: [PointName]) in
                deleteExpiredPoints(keeping: kept, completion: expired)
            }
            OlderCopySearch(for: outcome.damage, of: presentImage, needed: scan, sizes: sizes, bucket: bucket)
                .run(among: expiredPoints, of: store.id, completion: searched)
        }
        scan.listObjects(including: store.id, completion: listed)
    }

    /// Deletes the expired points, and then scans the pins again. A restore places its pin, and then looks for its point in a
    /// listing. So either this scan has the pin, or the restore gives up.
    private func deleteExpiredPoints(keeping kept: [PointName], completion: @escaping RemoteCompletion<Void>) {
        let listed = orFail(completion) { [self] (points: PointList) in
            if let oldest = points.retained.first(where: { !kept.contains($0) }), oldest.round < floor {
                return completion(.failure(.other("the expired restore point \(oldest) is still listed")))
            }
            let topicPins = TopicPins(store: store.id, bucket: bucket, floor: oldestPoint, present: presentImage)
            let scanned = orFail(completion) { [scan] in
                topicPins.add(to: scan, deletesObsolete: kept.isEmpty, completion: completion)
            }
            scanPins(completion: scanned)
        }
        let deleted = orFail(completion) { [self] in bucket.listPoints(of: store.id, completion: listed) }
        let keys = expiredPoints.filter { !kept.contains($0) }.map { BucketLayout.point($0, of: store.id) }
        bucket.deleteWithDuplicates(keys, completion: deleted)
    }

    private func deleteGarbage(
        among sizes: [RemoteObjectID: Int], below fence: Int64, addingTo outcome: Outcome,
        completion: @escaping RemoteCompletion<Outcome>
    ) {
        let needed = scan.objects
        // A manifest or a page refers only to objects of its own round and of earlier ones.
        let unreadable = scan.unreadable.compactMap(\.error.damagedObject).filter { $0.store == store.id }
        let lastUnknownRound = unreadable.map(\.round).max() ?? .min
        let garbage = sizes.filter { object, _ in
            object.store == store.id && object.round > lastUnknownRound && object.round < fence
                && !needed.contains(object)
        }
        var outcome = outcome
        outcome.deletedObjects = garbage.count
        outcome.deletedBytes = garbage.values.reduce(0, &+)
        let objects = garbage.keys.sorted { ($0.round, $0.random) < ($1.round, $1.random) }
        var keys = objects.map(\.key) + objects.filter(scan.duplicated.contains).map(\.key.duplicate)
        // The pin also protects what stores that were restored from this one have borrowed through it.
        if let lender = store.lender, unreadable.isEmpty, needed.allSatisfy({ $0.store == store.id }) {
            keys += BucketLayout.pin(of: store.id, in: lender).copies(at: .newest)
        }
        bucket.delete(keys) { completion($0.map { outcome }) }
    }
}
