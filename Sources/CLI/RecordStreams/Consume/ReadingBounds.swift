import MartletAdminCore
import MartletBytes
import MartletClocks
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages

/// The offsets at which the reading of each partition starts and ends.
package struct ReadingBounds {
    let starts: [TopicPartition: Int64]
    /// Empty if reading continues as records arrive.
    let ends: [TopicPartition: Int64]

    package var ranges: OffsetRanges {
        Dictionary(uniqueKeysWithValues: ends.map { ($0, min(starts[$0] ?? 0, $1)..<$1) })
    }

    /// Asks the brokers. An error ends the command.
    ///
    /// - Parameters:
    ///   - now: the time from which an age counts. It has to be that of the `TimeRange`.
    ///   - hasEnd: whether reading ends where the logs end now.
    package static func lookUp(
        _ partitions: [TopicPartition], from start: StartArgument, now: WallTime, hasEnd: Bool,
        isolationLevel: IsolationLevel, _ session: ClusterSession, completion: @escaping (ReadingBounds) -> Void
    ) {
        func offsets(at position: StartPosition, _ found: @escaping ([TopicPartition: Int64]) -> Void) {
            session.admin.topics.offsets(
                of: partitions, at: position, isolationLevel: isolationLevel, completion: session.orFail(found))
        }
        func addEnds(to starts: [TopicPartition: Int64]) {
            guard hasEnd else { return completion(ReadingBounds(starts: starts, ends: [:])) }
            session.findEnds(of: partitions, isolationLevel: isolationLevel) { ends in
                if case .offset(let offset) = start, let last = ends.max(by: { $0.value < $1.value }),
                    offset > last.value
                {
                    session.terminal.writeError(
                        "offset \(offset) is beyond the end of \(last.key.topic), which is \(last.value)\n")
                }
                completion(ReadingBounds(starts: starts, ends: ends))
            }
        }
        func adjust(_ starts: [TopicPartition: Int64]) {
            guard case .last(let count) = start else { return addEnds(to: starts) }
            var lastRecords = starts
            for (partition, end) in starts {
                let skipped = session.client.metadata.skippedOffsets(of: partition)
                lastRecords[partition] = skipped.offset(ofLast: count, before: end)
            }
            offsets(at: .earliest) { [lastRecords] in addEnds(to: lastRecords.merging($0, uniquingKeysWith: max)) }
        }
        session.refuseTimeAsOffset(start, in: partitions) { offsets(at: start.position(now: now), adjust) }
    }
}
