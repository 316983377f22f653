import MartletBytes
import MartletMetadata

/// Finds the restore points that have a topic with some name, from the newest one backwards.
///
/// A topic's id is in an unbroken run of points, so a binary search finds the start of that run. Points without the name are
/// all read, because a topic may have existed in only one of them.
public final class TopicHistory {
    /// One of the topics that have had the name.
    public struct Incarnation: Sendable {
        public let topicID: UUID
        /// The oldest first. The list is not empty.
        public let points: [PointName]
        /// The bytes of its records in the newest of these points.
        public let size: Int64

        public var newestPoint: PointName { points[points.count - 1] }
    }

    private struct Entry {
        let topicID: UUID
        let size: Int64
    }

    private let name: String
    private let points: [PointName]
    private let store: StoreID
    private let bucket: Bucket
    private let longestGap: Int
    private var incarnations: [Incarnation] = []
    /// The points that could not be read. They count as lacking the topic.
    public private(set) var damagedPoints: Set<PointName> = []

    /// - Parameters:
    ///   - points: the oldest first.
    ///   - longestGap: once a topic is found, the search ends after this many points in a row without the name.
    public init(of name: String, among points: [PointName], store: StoreID, bucket: Bucket, longestGap: Int = .max) {
        self.name = name
        self.points = points
        self.store = store
        self.bucket = bucket
        self.longestGap = longestGap
    }

    /// - Parameter completion: gets the newest topic first.
    public func run(completion: @escaping RemoteCompletion<[Incarnation]>) {
        search(before: points.count, gap: 0, completion: completion)
    }

    private func search(before end: Int, gap: Int, completion: @escaping RemoteCompletion<[Incarnation]>) {
        guard end > 0, incarnations.isEmpty || gap < longestGap else { return completion(.success(incarnations)) }
        let read = orFail(completion) { [self] (entry: Entry?) in
            guard let entry else { return search(before: end - 1, gap: gap + 1, completion: completion) }
            let found = orFail(completion) { [self] (start: Int) in
                add(entry, in: Array(points[start..<end]))
                search(before: start, gap: 0, completion: completion)
            }
            findStart(of: entry.topicID, within: 0...(end - 1), completion: found)
        }
        readEntry(of: points[end - 1], completion: read)
    }

    private func add(_ entry: Entry, in run: [PointName]) {
        guard let later = incarnations.last, later.topicID == entry.topicID else {
            return incarnations.append(Incarnation(topicID: entry.topicID, points: run, size: entry.size))
        }
        // A damaged point has divided the run.
        incarnations[incarnations.count - 1] = Incarnation(
            topicID: later.topicID, points: run + later.points, size: later.size)
    }

    /// - Parameter indices: the last of these points has the topic.
    private func findStart(
        of topicID: UUID, within indices: ClosedRange<Int>, completion: @escaping RemoteCompletion<Int>
    ) {
        guard indices.count > 1 else { return completion(.success(indices.lowerBound)) }
        let middle = (indices.lowerBound + indices.upperBound) / 2
        let read = orFail(completion) { [self] (entry: Entry?) in
            let rest = entry?.topicID == topicID ? indices.lowerBound...middle : (middle + 1)...indices.upperBound
            findStart(of: topicID, within: rest, completion: completion)
        }
        readEntry(of: points[middle], completion: read)
    }

    private func readEntry(of point: PointName, completion: @escaping RemoteCompletion<Entry?>) {
        bucket.readPoint(at: BucketLayout.point(point, of: store)) { [self] result in
            guard result.isDamage else { return completion(result.map { entry(in: $0.image) }) }
            damagedPoints.insert(point)
            completion(.success(nil))
        }
    }

    private func entry(in image: ClusterImage) -> Entry? {
        guard let topic = image.topics[name], !image.remote.isRestoring(topic.id) else { return nil }
        return Entry(topicID: topic.id, size: topic.partitionKeys.reduce(0) { $0 &+ image.remote[$1].size })
    }
}
