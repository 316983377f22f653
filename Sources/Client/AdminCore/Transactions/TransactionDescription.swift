import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletTextFormats

/// What a coordinator knows of a transactional id.
public struct TransactionDescription: Sendable, Equatable {
    static let openStates = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"]

    public let id: String
    /// In Kafka's words: `Ongoing`, `PrepareCommit`, `CompleteAbort`.
    public let state: String
    public let coordinator: Int32
    public let producerId: Int64
    public let producerEpoch: Int16
    public let timeoutMs: Int32
    /// When the open transaction began, in milliseconds since 1970; nil if there is none.
    public let startTimeMs: Int64?
    /// The partitions that are still to get a marker.
    public let partitions: Set<TopicPartition>
    /// The client that last initialized the id; only Martlet reports it.
    public let clientId: String?
    /// The address of that client.
    public let clientHost: String?

    /// Whether a transaction is open, and neither its commit nor its abort is decided.
    public var isOngoing: Bool { state == "Ongoing" }
}

extension TransactionDescription {
    init(_ row: DescribeTransactionsResponse.TransactionState, coordinator: Int32) {
        let isOpen = TransactionDescription.openStates.contains(row.transactionState)
        let partitions = row.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
        }
        self.init(
            id: row.transactionalId, state: row.transactionState, coordinator: coordinator, producerId: row.producerId,
            producerEpoch: row.producerEpoch, timeoutMs: row.transactionTimeoutMs,
            startTimeMs: isOpen && row.transactionStartTimeMs >= 0 ? row.transactionStartTimeMs : nil,
            partitions: isOpen ? Set(partitions) : [], clientId: row.clientId.isEmpty ? nil : row.clientId,
            clientHost: row.clientHost.isEmpty ? nil : row.clientHost)
    }
}

extension TransactionDescription {
    /// For how many milliseconds the transaction has been open.
    package func age(now: WallTime) -> Int64? { startTimeMs.map { now.ageMs(of: $0) } }

    /// - Parameter open: what is open in its partitions, of any producer, ordered by offset; nil leaves the offsets out.
    package func json(_ open: [TopicPartition: [OpenTransaction]]? = nil, now: WallTime) -> JSON {
        let rows = partitions.sorted().map { partition in
            let place = open.map { self.place(among: $0[partition] ?? []) }
            return JSON(members: [
                "topic": .string(partition.topic), "partition": .integer(partition.partition),
                "startOffset": place.map { .nullable($0.offset) },
                "holdsLastStableOffset": place.map { .bool($0.isOldest) },
            ])
        }
        return JSON(members: [
            "transactionalId": .string(id), "state": .string(state), "producerId": .integer(producerId),
            "producerEpoch": .integer(producerEpoch), "coordinator": .integer(coordinator),
            "timeoutMs": .integer(timeoutMs), "startTimeMs": .nullable(startTimeMs), "openMs": .nullable(age(now: now)),
            "client": .nullable(clientId), "host": .nullable(clientHost), "partitions": .array(rows),
        ])
    }

    package func place(among open: [OpenTransaction]) -> (offset: Int64?, isOldest: Bool) {
        (open.first { $0.producerId == producerId }?.startOffset, open.first?.producerId == producerId)
    }
}
