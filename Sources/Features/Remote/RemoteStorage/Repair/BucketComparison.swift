import MartletBytes
import MartletMetadata

/// Compares what the present pointers refer to with the bucket's listing. It downloads manifests and pages, and no records.
final class BucketComparison {
    /// Each of these has both copies of a pack in memory.
    private static let parallelObjects = 4

    private let image: ClusterImage
    private let bucket: Bucket
    private let scan: ReferenceScan
    /// By their names, which the scan reports.
    private var partitions: [String: TopicIDPartition] = [:]
    private var found: [DamagedObject] = []

    init(of image: ClusterImage, bucket: Bucket) {
        self.image = image
        self.bucket = bucket
        scan = ReferenceScan(bucket: bucket)
        for change in image.remote.sortedPointers {
            partitions[image.topics.name(of: change.partition)] = change.partition
        }
    }

    func run(completion: @escaping RemoteCompletion<[DamagedObject]>) {
        guard let store = image.remote.store?.id else { return completion(.success([])) }
        let listed = orFail(completion) { [self] (sizes: [RemoteObjectID: Int]) in
            found = scan.damage(given: sizes).compactMap { damage in
                partitions[damage.partition].flatMap { DamagedObject(partition: $0, error: damage.error) }
            }
            compareCopies(in: store) { [self] result in completion(result.map { found }) }
        }
        scan.add(
            image, completion: orFail(completion) { [scan] in scan.listObjects(including: store, completion: listed) })
    }

    /// Finds the manifests and pages that have only one good copy. Those of another store are about to be replaced anyway.
    private func compareCopies(in store: StoreID, completion: @escaping RemoteCompletion<Void>) {
        guard image.formatLevel.hasManifestCopies else { return completion(.success(())) }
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
        let get = { [bucket] (copy: RemoteObjectID, done: @escaping RemoteCompletion<[UInt8]>) in
            bucket.get(copy.key, completion: done)
        }
        [object, object.secondCopy].map(limit: 2, get) { result in
            completion(result.isDamage ? .success(false) : result.map { $0[0] == $0[1] })
        }
    }
}
