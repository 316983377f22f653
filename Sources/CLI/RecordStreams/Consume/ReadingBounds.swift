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

    /// Asks the brokers.
    ///
    /// - Parameters:
    ///   - now: the time from which an age counts. It has to be that of the `TimeRange`.
    ///   - hasEnd: whether reading ends where the logs end now.
    package static func lookUp(
        _ partitions: [TopicPartition], from start: StartArgument, now: WallTime, hasEnd: Bool,
        isolationLevel: IsolationLevel, _ session: ClusterSession
    ) throws -> ReadingBounds {
        func offsets(at position: StartPosition) throws -> [TopicPartition: Int64] {
            try session.call {
                session.admin.topics.offsets(
                    of: partitions, at: position, isolationLevel: isolationLevel, completion: $0)
            }
        }
        try session.refuseTimeAsOffset(start, in: partitions)
        var starts = try offsets(at: start.position(now: now))
        if case .last(let count) = start {
            for (partition, end) in starts {
                let skipped = session.client.metadata.skippedOffsets(of: partition)
                starts[partition] = skipped.offset(ofLast: count, before: end)
            }
            starts.merge(try offsets(at: .earliest), uniquingKeysWith: max)
        }
        guard hasEnd else { return ReadingBounds(starts: starts, ends: [:]) }
        let ends = try session.findEnds(of: partitions, isolationLevel: isolationLevel)
        if case .offset(let offset) = start, let last = ends.max(by: { $0.value < $1.value }), offset > last.value {
            session.terminal.writeError(
                "offset \(offset) is beyond the end of \(last.key.topic), which is \(last.value)\n")
        }
        return ReadingBounds(starts: starts, ends: ends)
    }
}
