import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletMetadata
import MartletPlainText
import MartletRemoteStorage
import MartletTextFormats

/// The complete restore points that have a topic, for `martlet remote points --topic`.
struct TopicPoints {
    private var rows: [(store: StoreID, topic: TopicHistory.Incarnation)] = []

    /// - Throws: `RemoteError` if the bucket cannot be read, or no point has the topic.
    init(of name: String, session: BucketSession) throws {
        for store in try session.listStores().map(\.id) {
            let points: PointList = try session.run { $0.listPoints(of: store, completion: $1) }
            let found: [TopicHistory.Incarnation] = try session.run { bucket, completion in
                let history = TopicHistory(
                    of: name, among: points.retained.filter(\.isComplete), store: store, bucket: bucket)
                history.run { result in
                    for point in history.damagedPoints.sorted() {
                        Terminal.current().warn("the point \(point) cannot be read")
                    }
                    completion(result)
                }
            }
            rows += found.reversed().map { (store, $0) }
        }
        guard !rows.isEmpty else {
            throw RemoteError.other("no complete restore point has the topic \(name.onOneLine)")
        }
    }

    var table: String {
        var table = TextTable(["store", "topic id", "from", "until", "size", "newest point"])
        for (store, topic) in rows {
            table.append([
                "\(store)", "\(topic.topicID)", Instant.text(topic.points[0].time),
                Instant.text(topic.newestPoint.time),
                byteCountText(topic.size), "\(topic.newestPoint)",
            ])
        }
        return table.text
    }

    var jsonLines: String {
        let objects = rows.map { store, topic in
            JSON(members: [
                "store": .string("\(store)"), "topicId": .string("\(topic.topicID)"), "size": .integer(topic.size),
                "points": .strings(topic.points.map(\.description)),
            ])
        }
        return objects.map { "\($0)\n" }.joined()
    }
}
