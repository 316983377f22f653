import MartletMetadata
import MartletObjectStorage

/// A garbage collection's work on the pins of restored topics.
///
/// A restore refers again to objects that the points before it no longer have. Without its pin:
///
/// 1. Point 5 has a topic, which is deleted before point 6. It is restored before point 9, and merged before point 10.
/// 2. Point 7 becomes the floor. Neither it nor the present metadata refers to the objects, so they are deleted.
/// 3. Point 9 cannot be restored.
///
/// A restore begins only while the fence has not passed its pin's round. So once the fence of the floor has, the floor has the
/// restored topic, or the restore has never begun.
struct TopicPins {
    let store: StoreID
    let bucket: Bucket
    /// The oldest point that the collection has scanned; nil if the store has none.
    let floor: RestorePoint?
    let present: ClusterImage

    /// Adds the pins that are still needed to a scan, and deletes the others. The expired points have to be deleted first.
    ///
    /// - Parameter deletesObsolete: false while an expired point is kept.
    func add(to scan: ReferenceScan, deletesObsolete: Bool, completion: @escaping RemoteCompletion<Void>) {
        let scanPin = { (pin: RemoteObjectID, done: @escaping RemoteCompletion<Void>) in
            if deletesObsolete, isObsolete(pin) {
                return bucket.deleteWithDuplicates([pin.topicPinKey], completion: done)
            }
            scan.addPin(at: pin.topicPinKey, completion: done)
        }
        let scanned = orFail(completion) { checkFloor(completion: completion) }
        let listed = orFail(completion) { (pins: [RemoteObjectID]) in
            pins.forEach(limit: 1, scanPin, completion: scanned)
        }
        bucket.listTopicPins(of: store, completion: listed)
    }

    private func isObsolete(_ pin: RemoteObjectID) -> Bool {
        guard let floor, pin.round < floor.fence else { return false }
        return !present.remote.restores.values.contains { $0.pin == pin && $0.phase != .finished }
    }

    /// While this collection has paused, one with a later floor may have deleted a pin that this one needs. It has then
    /// deleted this floor first.
    private func checkFloor(completion: @escaping RemoteCompletion<Void>) {
        guard let floor else { return completion(.success(())) }
        let listed = orFail(completion) { (points: PointList) in
            guard !points.all.contains(floor.name) else { return completion(.success(())) }
            completion(.failure(.other("the restore point \(floor.name) is no longer listed")))
        }
        bucket.listPoints(of: store, completion: listed)
    }
}

extension Bucket {
    func listTopicPins(of store: StoreID, completion: @escaping RemoteCompletion<[RemoteObjectID]>) {
        listNames(below: BucketLayout.topicPins(of: store)) { result in
            completion(result.map { names in names.compactMap { RemoteObjectID(name: $0, in: store) } })
        }
    }
}
