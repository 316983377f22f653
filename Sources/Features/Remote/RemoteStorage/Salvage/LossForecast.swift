import MartletBytes
import MartletMetadata

/// Reads all records of a restore point, to find exactly what its restore has to skip. It changes nothing.
public struct LossForecast {
    /// Each of these has an extent in memory.
    private static let parallelPartitions = 8

    private let point: RestorePoint
    private let bucket: Bucket

    public init(of point: RestorePoint, in bucket: Bucket) {
        self.point = point
        self.bucket = bucket
    }

    /// - Parameter completion: gets the partitions with damaged objects, or the first request that has failed.
    public func run(completion: @escaping RemoteCompletion<[TopicIDPartition: PartitionLoss]>) {
        var losses: [TopicIDPartition: PartitionLoss] = [:]
        let examine = { (change: PointerChange, done: @escaping RemoteCompletion<Void>) in
            let reader = SalvageReader(of: change.pointer, in: bucket)
            let read = { (extent: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
                reader.read(extent) { result in
                    if case .success(let content) = result, !content.isIntact { losses[change.partition] = reader.loss }
                    done(result.map { _ in })
                }
            }
            reader.listExtents(completion: orFail(done) { $0.forEach(limit: 1, read, completion: done) })
        }
        let restored = point.image.remote.sortedPointers.filter { point.image.isBackedUp($0.partition.topicID) }
        restored.forEach(limit: Self.parallelPartitions, examine) { completion($0.map { losses }) }
    }
}
