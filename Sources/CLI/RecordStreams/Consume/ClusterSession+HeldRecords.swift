import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTopicRecords

/// A reader of committed records stops at a partition's first open transaction. These methods tell the user of that.
extension ClusterSession {
    /// Finds where the partitions end for a reader, and says if open transactions hold records back.
    func findEnds(of partitions: [TopicPartition], isolationLevel: IsolationLevel) throws -> [TopicPartition: Int64] {
        let highWatermarks = try call { admin.topics.offsets(of: partitions, at: .latest, completion: $0) }
        guard isolationLevel == .readCommitted else { return highWatermarks }
        let ends = try call {
            admin.topics.offsets(of: partitions, at: .latest, isolationLevel: .readCommitted, completion: $0)
        }
        reportHeldRecords(OffsetRanges(from: ends, toHighWatermarks: highWatermarks))
        return ends
    }

    /// Reports the transactions that hold a partition back for five seconds or more, for as long as the result is retained.
    ///
    /// - Parameter numbers: the partitions of each topic; empty for all, including those that are added.
    package func watchHeldRecords(of topics: Set<String>, numbers: [Int32]) -> HeldRecordsWatch {
        let partitions = { [client] in
            client.metadata.allPartitions.filter {
                topics.contains($0.topic) && (numbers.isEmpty || numbers.contains($0.partition))
            }
        }
        return HeldRecordsWatch(client: client, partitions: partitions, onChange: reportHeldRecords)
    }

    func reportHeldRecords(_ held: OffsetRanges) {
        guard let (partition, range) = held.min(by: { $0.key < $1.key }) else { return }
        let others = held.count > 1 ? ", as in \(counted(held.count - 1, "other partition"))" : ""
        if terminal.showsProgress { terminal.writeError(Terminal.lineEraser) }
        terminal.writeError(
            "an open transaction holds \(partition) back from offset \(range.lowerBound) on\(others): "
                + "\(hint("martlet txn describe --topic \(partition.topic)"))\n")
    }
}
