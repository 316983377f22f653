import MartletBytes
import MartletCollections
import MartletMetadata

/// Compares the pointers at the end of a round with what the leaders have reported.
struct CutComparison {
    /// How many partitions a message names.
    private static let namedPartitions = 5

    private(set) var shortfalls: [RestorePoint.Shortfall] = []
    /// Why the point is partial. Partitions that recover from the bucket are left out, because they are reported anyway.
    private(set) var problems: [String] = []
    private let hasRecoveries: Bool

    /// Whether the bucket has every backed-up partition exactly as it was at the cut.
    var isExact: Bool { problems.isEmpty && !hasRecoveries }

    /// - Parameters:
    ///   - image: has the leaders of just after the cut, and the pointers of the end.
    ///   - downloading: the restored topics that had their positions before the cut. One that still does not serve is exactly
    ///     what its pointers say, so a long restore does not make all points partial.
    init(_ cuts: [ReportedCut], with image: ClusterImage, downloading: Set<UUID> = []) {
        let unchanged = downloading.filter(image.remote.isRestoring)
        hasRecoveries = image.remote.recovering.keys.contains {
            image.isBackedUp($0.topicID) && !unchanged.contains($0.topicID)
        }
        let reported = Dictionary(cuts.map { ($0.partition, $0.offsets) }) { first, _ in first }
        var withoutLeader: [TopicIDPartition] = []
        var notUploaded: [TopicIDPartition] = []
        for topic in image.topics.all.sorted(by: { $0.name < $1.name }) where !unchanged.contains(topic.id) {
            // A topic whose uploads are turned off falls ever further behind, and must not make all points partial.
            let isBackedUp = image.isBackedUp(topic.id) && !image.isCopyingDisabled(topic.id)
            for (key, state) in zip(topic.partitionKeys, topic.partitions) {
                // The report of a leader that was deposed does not count.
                let cut = reported[LedPartition(key: key, leaderEpoch: state.leaderEpoch)]
                let pointer = image.remote[key]
                // A pointer beyond the cut would tear transactions just as one that is behind.
                let isExact = cut?.raised(toStartOf: pointer.offsets) == pointer.offsets && pointer.recovery == nil
                if isBackedUp, isExact { continue }
                shortfalls.append(RestorePoint.Shortfall(partition: key, endOffset: cut?.upperBound))
                guard isBackedUp, pointer.recovery == nil else { continue }
                if cut == nil { withoutLeader.append(key) } else { notUploaded.append(key) }
            }
        }
        // Its records were there at the instant, and somebody who wants them back must be given an earlier point.
        if cuts.contains(where: { !$0.offsets.isEmpty && image.topics[$0.partition.key] == nil }) {
            problems.append("a topic was deleted during the round")
        }
        addProblem("no leader has reported", withoutLeader, topics: image.topics)
        addProblem("the bucket does not yet have all records of", notUploaded, topics: image.topics)
    }

    private mutating func addProblem(_ text: String, _ partitions: [TopicIDPartition], topics: TopicsImage) {
        guard !partitions.isEmpty else { return }
        let names = partitions.prefix(Self.namedPartitions).map(topics.name).joined(separator: ", ")
        let others = partitions.count - Self.namedPartitions
        problems.append(others > 0 ? "\(text) \(names) and \(others) more partitions" : "\(text) \(names)")
    }
}
