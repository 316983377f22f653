import Metadata
import ObjectStorage

/// Deletes a store that no cluster uses any more. After an interruption it can be run again.
public struct StoreRemoval {
    /// A store that was written within so many milliseconds probably has a running cluster.
    public static let quietTimeMs: Int64 = 10 * 60_000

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
            let lastWrite = points.all.last?.time ?? identity.creationTime
            guard isForced || bucket.environment.wallClockMs - lastWrite >= Self.quietTimeMs else {
                let reason = "the store was written less than \(Self.quietTimeMs / 60_000) minutes ago"
                return completion(.failure(.other("\(reason), so a cluster may still use it. If none does, add --force")))
            }
            deletePoints(points, completion: orFail(completion) { deleteData(completion: completion) })
        }
        bucket.listPoints(of: identity.id, completion: listed)
    }

    /// A restore places its pin and then looks for its point. Here the order is the opposite, so one sees the other.
    private func deletePoints(_ points: PointList, completion: @escaping RemoteCompletion<Void>) {
        let keys = points.all.map { BucketLayout.point($0, of: identity.id) }
        let deleted = orFail(completion) { checkForPins(completion: completion) }
        checkForPins(completion: orFail(completion) { bucket.delete(keys, completion: deleted) })
    }

    private func checkForPins(completion: @escaping RemoteCompletion<Void>) {
        let listed = orFail(completion) { (borrowers: [StoreID]) in
            guard let borrower = borrowers.first else { return completion(.success(())) }
            completion(.failure(.other("the store \(borrower) was restored from this one, and still needs its objects")))
        }
        bucket.listBorrowers(of: identity.id, completion: listed)
    }

    /// The identity goes last, so that the store is listed for as long as anything is left of it.
    private func deleteData(completion: @escaping RemoteCompletion<Int>) {
        let listed = orFail(completion) { (objects: [ListedObject]) in
            let data = objects.map(\.key).filter { RemoteObjectID($0) != nil }
            let pin = identity.lender.map { [BucketLayout.pin(of: identity.id, in: $0)] } ?? []
            let deleted = orFail(completion) {
                bucket.delete([BucketLayout.identity(of: identity.id)]) { completion($0.map { data.count }) }
            }
            bucket.delete(data + pin, completion: deleted)
        }
        bucket.list(below: BucketLayout.data(of: identity.id), completion: listed)
    }
}
