import MartletController
import MartletMetadata

/// The decisions of a round's driver. Each stores a record, so its image is known to be the newest one.
extension Controller {
    /// Begins the next round, which ends any that another driver is running.
    ///
    /// - Parameter points: a listing from before this decision.
    /// - Returns: the metadata before the round.
    func beginRound(
        in storeID: StoreID, points: PointList, fence: Int64, token: UInt64
    ) -> ControllerResult<Result<ClusterImage, RemoteError>> {
        guard var store = image.remote.store, store.id == storeID else {
            return ControllerResult(reply: .failure(.roundReplaced))
        }
        if let point = points.foreignPoint(in: store) {
            return ControllerResult(reply: .failure(.otherWriter(of: point)))
        }
        store.fence = max(store.fence, min(fence, store.round))
        store.round += 1
        store.roundToken = token
        return ControllerResult(
            records: [.remote(.state(.running(store)))] + obsoletePointerRecords, reply: .success(image))
    }

    /// Returns the newest metadata, unless another round has begun.
    func confirm(_ round: RoundID) -> ControllerResult<Result<ClusterImage, RemoteError>> {
        guard let store = image.remote.store, store.id == round.store, store.round == round.number else {
            return ControllerResult(reply: .failure(.roundReplaced))
        }
        return ControllerResult(records: [.remote(.state(.running(store)))], reply: .success(image))
    }

    /// Notes that the bucket has a restore point, so that every broker can report its age.
    func notePoint(_ point: PointName, in storeID: StoreID) -> ControllerResult<Void> {
        guard var store = image.remote.store, store.id == storeID else { return ControllerResult(reply: ()) }
        guard point.round > PointName(store.newestPoint)?.round ?? 0 else { return ControllerResult(reply: ()) }
        store.newestPoint = point.description
        if point.isComplete { store.completePointTime = point.time }
        let expiry = deletionExpiryRecords(floor: point.floor)
        return ControllerResult(records: [.remote(.state(.running(store)))] + expiry, reply: ())
    }
}

extension RemoteError {
    fileprivate static let roundReplaced = RemoteError.other("another round has begun, or the backup was disabled")

    fileprivate static func otherWriter(of point: PointName) -> RemoteError {
        .other(
            "the restore point \(point) is not this cluster's. A copy of the cluster writes to the same store, or this "
                + "one has gone back to older data. To go on in a new store, run 'martlet remote claim'")
    }
}
