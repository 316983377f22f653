import MartletBytes
import MartletMetadata

/// Finds the expired points that a garbage collection has to keep, because they may have the last copy of tiered records:
///
/// 1. A merge replaces some packs by one extent, and the segments leave the disks.
/// 2. That extent is lost. Only the points from before the merge still refer to the packs.
///
/// Other partitions have all their records on the disks.
final class OlderCopySearch {
    private let bucket: Bucket
    private let needed: ReferenceScan
    private let sizes: [RemoteObjectID: Int]
    /// That of the damaged partitions in the expired points.
    private let scan: ReferenceScan
    /// The damage for which no other copy was found yet.
    private var wanted: [Damage]
    private var kept: [PointName] = []

    /// - Parameters:
    ///   - needed: what the collection keeps. The search adds the points that it finds.
    ///   - sizes: the listing of the bucket.
    init(
        for damage: [Damage], of present: ClusterImage, needed: ReferenceScan, sizes: [RemoteObjectID: Int],
        bucket: Bucket
    ) {
        self.bucket = bucket
        self.needed = needed
        self.sizes = sizes
        let byName = Dictionary(grouping: damage.filter { $0.source == nil }, by: \.partition)
        let tiered = present.remote.sortedPointers.filter(\.pointer.isTiered).map(\.partition)
        let damaged = tiered.filter { byName[present.topics.name(of: $0)] != nil }
        wanted = damaged.flatMap { byName[present.topics.name(of: $0)] ?? [] }
        scan = ReferenceScan(bucket: bucket, partitions: Set(damaged))
    }

    /// - Parameter completion: gets, for each damaged range, the newest point with other objects for it.
    func run(among expired: [PointName], of store: StoreID, completion: @escaping RemoteCompletion<[PointName]>) {
        let search = { [self] (name: PointName, done: @escaping RemoteCompletion<Void>) in
            guard !wanted.isEmpty else { return done(.success(())) }
            let read = orFail(done) { [self] (point: RestorePoint) in
                scan.add(point.image, completion: orFail(done) { [self] in keepIfUseful(point, done: done) })
            }
            bucket.readPoint(at: BucketLayout.point(name, of: store)) { result in
                if result.isDamage { done(.success(())) } else { read(result) }
            }
        }
        expired.reversed().forEach(limit: 1, search) { [self] result in completion(result.map { kept }) }
    }

    private func keepIfUseful(_ point: RestorePoint, done: @escaping RemoteCompletion<Void>) {
        let others = scan.references.filter { location, reference in
            reference.isExtent && needed.references[location] == nil && sizes[location.object] != nil
        }
        let remaining = wanted.filter { damage in
            !others.values.contains { $0.partition == damage.partition && $0.offsets.overlaps(damage.offsets) }
        }
        guard remaining.count < wanted.count else { return done(.success(())) }
        wanted = remaining
        kept.append(point.name)
        needed.add(point.image, completion: done)
    }
}
