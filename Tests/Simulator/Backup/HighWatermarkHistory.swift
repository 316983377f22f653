import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletModelSupport
import MartletRemoteStorage
import MartletReplication

/// The order in which the high watermarks of a site's partitions have risen.
///
/// A restore shows that a point has mixed two instants only if a transaction has ended between them, which is rare. This
/// history shows it whenever any two records were committed between them.
struct HighWatermarkHistory: Sendable {
    private struct Rise {
        let highWatermark: Int64
        /// Counts the rises of all partitions.
        let number: Int
    }

    private var rises: [TopicIDPartition: [Rise]] = [:]
    private var count = 0

    mutating func observe(_ replica: Partition) {
        let key = TopicIDPartition(topicID: replica.topicID, partition: replica.id.partition)
        guard replica.highWatermark > rises[key]?.last?.highWatermark ?? 0 else { return }
        count += 1
        rises[key, default: []].append(Rise(highWatermark: replica.highWatermark, number: count))
    }

    /// Throws unless there was a moment at which every partition was committed exactly up to its end in the point.
    func checkOneInstant(_ point: RestorePoint) throws {
        var lastToReachEnd = (number: 0, partition: "")
        var firstToPassEnd = (number: Int.max, partition: "")
        for key in point.image.topics.all.flatMap(\.partitionKeys) {
            let end = point.image.remote[key].offsets.upperBound
            let name = point.image.topics.name(of: key)
            let history = rises[key] ?? []
            let reached = end == 0 ? 0 : history.first { $0.highWatermark >= end }?.number
            guard let reached else { throw ModelFailure("cut: \(name) was never committed up to \(end)") }
            let passed = history.first { $0.highWatermark > end }?.number ?? .max
            if reached > lastToReachEnd.number { lastToReachEnd = (reached, name) }
            if passed < firstToPassEnd.number { firstToPassEnd = (passed, name) }
        }
        guard lastToReachEnd.number > firstToPassEnd.number else { return }
        throw ModelFailure(
            "cut: \(firstToPassEnd.partition) went on before \(lastToReachEnd.partition) reached \(point.name)")
    }
}
