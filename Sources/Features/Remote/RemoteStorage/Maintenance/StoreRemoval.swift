import MartletClocks
import MartletMetadata
import MartletObjectStorage

/// Deletes a store that no cluster uses any more. After an interruption it can be run again.
public struct StoreRemoval {
    private static let leastQuietTimeMs: Int64 = 10 * 60_000

    private let bucket: Bucket
    private let identity: StoreIdentity

    public init(of identity: StoreIdentity, in bucket: Bucket) {
        self.bucket = bucket
        self.identity = identity
    }

    /// - Parameters:
    ///   - isForced: whether a store is deleted although it was written recently. One with a pin never is.
    ///   - completion: gets the number of the deleted objects with records or manifests.
    public func run(isForced: Bool, completion: @escaping RemoteCompletion<Int>) {
        let listed = orFail(completion) { (points: PointList) in
            guard isForced || !mayBeInUse(points) else {
                let reason = "the store was written recently, so a cluster may still use it. If none does, add --force"
                return completion(.failure(.other(reason)))
            }
            let unpinned = orFail(completion) { deleteData(completion: completion) }
            deletePoints(points, completion: orFail(completion) { deleteTopicPins(completion: unpinned) })
        }
        checkForPins(completion: orFail(completion) { bucket.listPoints(of: identity.id, completion: listed) })
    }

    /// Whether the next point may still come. The cluster's interval is not known, but shows in the last points.
    private func mayBeInUse(_ points: PointList) -> Bool {
        let times = ([identity.creationTime] + points.all.map(\.time)).suffix(100)
        let longestGap = zip(times, times.dropFirst()).map { $1 - $0 }.max() ?? 0
        let quietTime = bucket.environment.wallTime.timestamp - (times.last ?? 0)
        return quietTime < Self.leastQuietTimeMs || quietTime / 3 < longestGap
    }

    /// A restore places its pin and then looks for its point. Here the order is the opposite, so one sees the other.
    private func deletePoints(_ points: PointList, completion: @escaping RemoteCompletion<Void>) {
        let keys = points.all.map { BucketLayout.point($0, of: identity.id) }
        let deleted = orFail(completion) { checkForPins(completion: completion) }
        bucket.deleteWithDuplicates(keys, completion: deleted)
    }

    private func checkForPins(completion: @escaping RemoteCompletion<Void>) {
        let listed = orFail(completion) { (borrowers: [StoreID]) in
            guard let borrower = borrowers.first else { return completion(.success(())) }
            let reason = """
                the cluster with the store \(borrower) was restored from this one, and still needs its objects. That ends \
                about one window after it has copied them. If it was only a test, stop it and remove its store first
                """
            completion(.failure(.other(reason)))
        }
        bucket.listBorrowers(of: identity.id, completion: listed)
    }

    private func deleteTopicPins(completion: @escaping RemoteCompletion<Void>) {
        let listed = orFail(completion) { (pins: [RemoteObjectID]) in
            bucket.deleteWithDuplicates(pins.map(\.topicPinKey), completion: completion)
        }
        bucket.listTopicPins(of: identity.id, completion: listed)
    }

    /// It tries all stores, because an identity that is corrupt does not name the one from which it was restored.
    private func deletePin(completion: @escaping RemoteCompletion<Void>) {
        let listed = orFail(completion) { (stores: [StoreID]) in
            bucket.deleteWithDuplicates(
                stores.map { BucketLayout.pin(of: identity.id, in: $0) }, completion: completion)
        }
        bucket.listStoreIDs(completion: listed)
    }

    /// The identity goes last, so that the store is listed for as long as anything is left of it.
    private func deleteData(completion: @escaping RemoteCompletion<Int>) {
        let listed = orFail(completion) { (objects: [ListedObject]) in
            let data = objects.map(\.key).filter { RemoteObjectID($0.original) != nil }
            let deleted = orFail(completion) {
                bucket.deleteWithDuplicates([BucketLayout.identity(of: identity.id)]) {
                    completion($0.map { data.count })
                }
            }
            bucket.delete(data, completion: orFail(completion) { deletePin(completion: deleted) })
        }
        bucket.list(below: BucketLayout.data(of: identity.id), completion: listed)
    }
}
