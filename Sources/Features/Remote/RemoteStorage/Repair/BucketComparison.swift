import MartletBytes
import MartletMetadata
import MartletObjectStorage

/// Finds the objects of the present pointers that need a repair.
final class BucketComparison {
    /// Each of these has both copies of a pack in memory.
    private static let parallelObjects = 4

    private let image: ClusterImage
    private let bucket: Bucket
    private let scan: ReferenceScan
    private let readsRecords: Bool
    /// By their names, which the scan reports.
    private var partitions: [String: TopicIDPartition] = [:]
    private var found: [DamagedObject] = []

    /// - Parameter read: the partitions whose records are downloaded. With nil, all are compared with a listing.
    init(of image: ClusterImage, bucket: Bucket, reading read: Set<TopicIDPartition>?) {
        readsRecords = read != nil
        self.image = image
        self.bucket = bucket
        scan = ReferenceScan(bucket: bucket, partitions: read)
        for change in image.remote.sortedPointers {
            partitions[image.topics.name(of: change.partition)] = change.partition
        }
    }

    func run(completion: @escaping RemoteCompletion<[DamagedObject]>) {
        guard let store = image.remote.store?.id else { return completion(.success([])) }
        let scanned = orFail(completion) { [self] (all: [Damage]) in
            found = all.compactMap { damage in
                partitions[damage.partition].flatMap { DamagedObject(partition: $0, error: damage.error) }
            }
            compareCopies(in: store) { [self] result in completion(result.map { found }) }
        }
        scan.findDamage(in: image, store: store, readsRecords: readsRecords, completion: scanned)
    }

    /// Finds the manifests and pages that have only one good copy. Those of another store are about to be replaced anyway.
    private func compareCopies(in store: StoreID, completion: @escaping RemoteCompletion<Void>) {
        guard image.formatLevel.hasDuplicateObjects else { return completion(.success(())) }
        var users: [RemoteObjectID: [DamagedObject]] = [:]
        for (location, reference) in scan.references where !reference.isExtent && location.object.store == store {
            guard let partition = partitions[reference.partition] else { continue }
            users[location.object, default: []].append(DamagedObject(partition: partition, object: location.object))
        }
        let compare = { [self, users] (object: RemoteObjectID, done: @escaping RemoteCompletion<Void>) in
            let compared = orFail(done) { [self] (areEqual: Bool) in
                if !areEqual { found += users[object] ?? [] }
                done(.success(()))
            }
            compareCopies(of: object, completion: compared)
        }
        let objects = users.keys.sorted { ($0.round, $0.random) < ($1.round, $1.random) }
        objects.forEach(limit: Self.parallelObjects, compare, completion: completion)
    }

    private func compareCopies(of object: RemoteObjectID, completion: @escaping RemoteCompletion<Bool>) {
        let get = { [bucket] (copy: ObjectKey, done: @escaping RemoteCompletion<[UInt8]>) in
            bucket.get(copy, completion: done)
        }
        [object.key, object.key.duplicate].map(limit: 2, get) { result in
            completion(result.isDamage ? .success(false) : result.map { $0[0] == $0[1] })
        }
    }
}
