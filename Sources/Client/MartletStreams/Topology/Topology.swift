public import MartletClient

/// What a stream application computes: the topics that it reads, its operators, and the topics that it writes.
///
/// A ``StreamsApplication`` runs it against a cluster, and a ``TestDriver`` without one.
public struct Topology: Sendable {
    private let build: @Sendable (TopologyBuilder) -> Void

    /// - Parameter build: connects the operators. It may be called several times, and has to build the same each time.
    public init(_ build: @escaping @Sendable (TopologyBuilder) -> Void) { self.build = build }

    func makePlan(applicationID: String) throws(StreamsError) -> TopologyPlan {
        try TopologyPlan(applicationID: applicationID) { build(TopologyBuilder(plan: $0)) }
    }
}

/// The start of all streams and tables of a ``Topology``.
public struct TopologyBuilder {
    let plan: TopologyPlan

    /// The records of a topic. Their timestamps are their event times.
    public func stream<Key, Value>(from topic: Topic<Key, Value>) -> RecordStream<Key, Value> {
        source(topic, repartitioning: nil, delayedResults: [])
    }

    func source<Key, Value>(
        _ topic: Topic<Key, Value>, repartitioning: Repartitioning?, delayedResults: [DelayedResults]
    ) -> RecordStream<Key, Value> {
        let node = Node<Key, Value>()
        let source = TopologyPlan.Source(topic: topic.name, repartitioning: repartitioning) { record, task in
            let (key, value) = try await topic.decode(record)
            try await node.forward(key, value, at: record.timestampMs, in: task)
        }
        return RecordStream(
            plan: plan, node: node, source: plan.add(source), isPartitionedByKey: true, delayedResults: delayedResults,
            followsSender: true, hasOwnEventTime: repartitioning?.hasOwnEventTime ?? false)
    }
}

/// A point of a topology, with the operators that get its records.
final class Node<Key, Value> {
    /// Calls all operators in their order. With an array of generic closures, each record would cost a lookup of that
    /// array's type in the runtime.
    private var handler: RecordHandler<Key, Value>?

    var hasOperators: Bool { handler != nil }

    func addOperator(_ added: @escaping RecordHandler<Key, Value>) {
        guard let earlier = handler else {
            handler = added
            return
        }
        handler = { key, value, timestamp, task in
            try await earlier(key, value, timestamp, task)
            try await added(key, value, timestamp, task)
        }
    }

    @inline(__always)
    func forward(_ key: Key, _ value: Value, at timestamp: Int64, in task: StreamTask) async throws {
        try await handler?(key, value, timestamp, task)
    }
}
