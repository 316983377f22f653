import FoundationEssentials
import MartletClient

/// Writes the results of tasks, and commits their inputs.
enum Committer {
    case transactional(TransactionalProducer)
    /// Only for tasks without stores. Nothing would keep a former owner from overwriting a changelog.
    case plain(KafkaProducer)

    /// Returns the last record of each changelog's partition that has got records.
    func commit(_ tasks: [StreamTask], inputs: [TopicPartition: LogPosition], of consumer: KafkaConsumer) async throws
        -> [TopicPartition: ChangelogPosition]
    {
        switch self {
        case .transactional(let producer):
            return try await producer.withTransaction(committing: inputs, for: consumer) { transaction in
                try await enqueueOutputs(of: tasks, with: transaction)
                return try await writeChangelogs(of: tasks.flatMap(\.stores), with: transaction)
            }
        case .plain(let producer):
            try await enqueueOutputs(of: tasks, with: producer)
            try await producer.flush()
            try await consumer.commit(inputs)
            return [:]
        }
    }

    private func enqueueOutputs(of tasks: [StreamTask], with producer: KafkaProducer) async throws {
        for task in tasks { try await producer.enqueue(contentsOf: task.outputs) }
    }

    private func writeChangelogs(of stores: [PartitionStore], with producer: KafkaProducer) async throws
        -> [TopicPartition: ChangelogPosition]
    {
        var changed: [(store: PartitionStore, lastRecord: ProducerRecord, count: Int)] = []
        for store in stores {
            // The last record is sent with a result of its own, since its offset is the store's checkpoint.
            var earlier = RecordList(for: producer)
            var last: ProducerRecord?
            for record in try store.changelogRecords() {
                if let last { try earlier.append(last) }
                last = record
            }
            guard let last else { continue }
            try await producer.enqueue(contentsOf: earlier)
            changed.append((store: store, lastRecord: last, count: earlier.count + 1))
        }
        let results = try await producer.send(contentsOf: changed.map(\.lastRecord))
        var positions: [TopicPartition: ChangelogPosition] = [:]
        // A broker may leave out the offset of a repeated batch. The earlier checkpoint is still right then.
        for (change, written) in zip(changed, results) where written.offset >= 0 {
            let partition = change.store.partition
            guard written.offset - Int64(change.count) >= change.store.checkpoint.lastRecord?.offset ?? -1 else {
                throw StreamsError(.changelogTruncated, "\(partition) has lost records that the local state has")
            }
            positions[partition] = ChangelogPosition(
                offset: written.offset, timestamp: written.timestamp.milliseconds ?? -1)
        }
        return positions
    }
}
