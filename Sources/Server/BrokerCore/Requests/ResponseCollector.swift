import MartletKafkaProtocol
import MartletPartitions

/// Collects one row of a response for each partition, by topic. Some rows come from other shards or from the disk;
/// `completion` is called when all have arrived.
final class ResponseCollector<Row: Sendable> {
    private var topics: [[Row?]] = []
    private var outstanding = 0
    private var hasAllSlots = false
    private let host: PartitionHost
    private let completion: ([[Row]]) -> Void

    fileprivate init(_ host: PartitionHost, completion: @escaping ([[Row]]) -> Void) {
        self.host = host
        self.completion = completion
    }

    /// Adds a row to the current topic.
    func add(_ row: Row) { topics[topics.count - 1].append(row) }

    func add(all rows: [Row]) { for row in rows { add(row) } }

    /// Adds a row to the current topic. `work` runs on the shard that has the partition, and replies with the row,
    /// exactly once. If the partition is not available, `failed` makes the row from the error.
    ///
    /// - Parameter mustLead: false if `work` also runs at a follower.
    func call(
        topic: String, partition: Int32, mustLead: Bool = true, failed: @escaping @Sendable (ErrorCode) -> Row,
        work: @escaping @Sendable (HostedPartition, _ reply: @escaping (Row) -> Void) -> Void
    ) {
        guard let entry = host.topics[topic], let route = entry.route(partition) else {
            add(failed(.unknownTopicOrPartition))
            return
        }
        let slot = reserve()
        host.call(
            route.shard, entry.id, partition, mustLead: mustLead,
            { served, reply in
                switch served {
                case .success(let hosted): work(hosted, reply)
                case .failure(let refused): reply(failed(refused.error))
                }
            }, completion: { self.fill(slot, with: $0) })
    }

    fileprivate func beginTopic() { topics.append([]) }

    /// Called when all rows are added or requested.
    fileprivate func finish() {
        hasAllSlots = true
        completeIfFilled()
    }

    private struct Slot {
        let topic: Int
        let row: Int
    }

    private func reserve() -> Slot {
        outstanding += 1
        topics[topics.count - 1].append(nil)
        return Slot(topic: topics.count - 1, row: topics[topics.count - 1].count - 1)
    }

    private func fill(_ slot: Slot, with row: Row) {
        precondition(topics[slot.topic][slot.row] == nil, "each row is filled once")
        topics[slot.topic][slot.row] = row
        outstanding -= 1
        completeIfFilled()
    }

    private func completeIfFilled() {
        guard hasAllSlots, outstanding == 0 else { return }
        let filled = topics.map { rows in rows.compactMap { $0 } }
        completion(filled)
    }
}

extension RequestContext {
    /// Responds with a row per partition of the topics that a request names.
    ///
    /// - Parameters:
    ///   - query: adds the rows of one topic to the collector, or requests them.
    ///   - response: makes the response from the topics and their rows. The rows are in the order in which they were
    ///     added or requested.
    func gather<Topic, Row: Sendable, Response: KafkaResponse>(
        _ topics: [Topic], query: (Topic, ResponseCollector<Row>) -> Void,
        response: @escaping (Zip2Sequence<[Topic], [[Row]]>) -> Response
    ) {
        let respond: (Response) -> Void = respondLater()
        let collector = ResponseCollector<Row>(shard.partitions) { rows in respond(response(zip(topics, rows))) }
        for topic in topics {
            collector.beginTopic()
            query(topic, collector)
        }
        collector.finish()
    }
}
