import Metadata
import ObjectStorage

/// Deletes what no restore point needs any more. One rule covers retention, rewrites, deleted topics and failed uploads:
///
/// **An object is deleted if its round is below the fence of the floor point, and neither that point, a pin nor the
/// present metadata refers to it.**
///
/// Each later pointer was made from one of the floor point, and from objects that the controller has checked against
/// that fence or a higher one. So none can refer to such an object, and a collection may pause, crash or run twice.
public final class GarbageCollection {
    public struct Outcome: Sendable {
        public let deletedObjects: Int
        public let deletedBytes: Int
        /// Extents that are needed, and that the bucket lacks.
        public let damage: [Damage]
    }

    private let bucket: Bucket
    private let store: RemoteStore
    private let floor: PointName
    private let expiredPoints: [PointName]
    private let presentImage: ClusterImage
    private let scan: ReferenceScan

    /// Returns nil while no point has expired.
    ///
    /// - Parameter round: its point is in the bucket, and names the floor. A restore that places its pin after this
    ///   collection has listed the pins therefore finds that floor, and gives up if it needs an earlier point.
    init?(after round: RoundOutcome, bucket: Bucket) {
        let points = round.earlierPoints.all
        guard let store = round.image.remote.store, let floor = points.first(where: { $0.round == round.point.floor })
        else { return nil }
        self.bucket = bucket
        self.store = store
        self.floor = floor
        expiredPoints = points.filter { $0.round < floor.round }
        presentImage = round.image
        scan = ReferenceScan(bucket: bucket)
    }

    /// Scans the pins, the floor point and the present metadata, and then deletes the garbage.
    func run(completion: @escaping RemoteCompletion<Outcome>) {
        let listed = orFail(completion) { [self] (borrowers: [StoreID]) in
            let scanned = orFail(completion) { [self] in scanFloorPoint(completion: completion) }
            borrowers.forEach(limit: 1, scanPin, completion: scanned)
        }
        bucket.listBorrowers(of: store.id, completion: listed)
    }

    private func scanPin(of borrower: StoreID, done: @escaping RemoteCompletion<Void>) {
        let key = BucketLayout.pin(of: borrower, in: store.id)
        bucket.readPoint(at: key, completion: orFail(done) { [scan] pin in scan.add(pin.image, completion: done) })
    }

    private func scanFloorPoint(completion: @escaping RemoteCompletion<Outcome>) {
        let read = orFail(completion) { [self] (point: RestorePoint) in
            let scanned = orFail(completion) { [self] in scanPresentMetadata(fence: point.fence, completion: completion)
            }
            scan.add(point.image, completion: scanned)
        }
        bucket.readPoint(at: BucketLayout.point(floor, of: store.id), completion: read)
    }

    /// The rule would be safe without this, unless a clone of the cluster has written the floor point unnoticed.
    private func scanPresentMetadata(fence: Int64, completion: @escaping RemoteCompletion<Outcome>) {
        scan.add(
            presentImage,
            completion: orFail(completion) { [self] in deleteGarbage(below: fence, completion: completion) })
    }

    private func deleteGarbage(below fence: Int64, completion: @escaping RemoteCompletion<Outcome>) {
        if let unreadable = scan.unreadable.first { return completion(.failure(unreadable.error)) }
        let needed = scan.objects
        let listed = orFail(completion) { [self] (sizes: [RemoteObjectID: Int]) in
            let garbage = sizes.filter { object, _ in
                object.store == store.id && object.round < fence && !needed.contains(object)
            }
            let outcome = Outcome(
                deletedObjects: garbage.count, deletedBytes: garbage.values.reduce(0, &+),
                damage: scan.damage(given: sizes))
            var keys = expiredPoints.map { BucketLayout.point($0, of: store.id) }
            keys += garbage.keys.sorted { ($0.round, $0.random) < ($1.round, $1.random) }.map(\.key)
            // The pin also protects what stores that were restored from this one have borrowed through it.
            if let lender = store.lender, needed.allSatisfy({ $0.store == store.id }) {
                keys.append(BucketLayout.pin(of: store.id, in: lender))
            }
            bucket.delete(keys) { completion($0.map { outcome }) }
        }
        scan.listObjects(including: store.id, completion: listed)
    }
}
