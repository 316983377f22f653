import Bytes
import KafkaClientCore

/// The position to which a group's offsets are moved.
enum OffsetTarget: Equatable {
    case earliest
    case latest
    /// The group's present offset, or the end of the partition if it has none.
    case current
    case offset(Int64)
    /// This many records from the group's present offset; backwards if the number is negative.
    case shift(Int64)
    /// The first record at or after this time, in milliseconds since 1970.
    case time(Int64)
    /// The offsets in a file.
    case listed([TopicPartition: Int64])
}

/// The offsets of a partition that determine where a group's offset can be moved.
struct OffsetBounds: Equatable {
    let committed: Int64?
    let earliest: Int64
    let latest: Int64
    /// The offset that was found for a time.
    var atTime: Int64?
}

/// Why an offset cannot be moved.
enum OffsetPlanError: Error, Equatable, CustomStringConvertible {
    case nothingToShift(TopicPartition)

    var description: String {
        switch self {
        case .nothingToShift(let partition): "the group has no offset in \(partition) that could be shifted"
        }
    }
}

/// The change of a group's offset in one partition.
struct OffsetMove: Equatable {
    let partition: TopicPartition
    let from: Int64?
    let to: Int64
    /// The requested offset, if it is outside of the log. `to` is then the nearer end of the log.
    var wanted: Int64?

    /// Tells that the requested offset is outside of the log; nil if it is inside.
    var note: String? {
        wanted.map { "\($0) is \($0 < to ? "before the start" : "past the end") of the log" }
    }
}

extension OffsetTarget {
    /// Returns the new offset in a partition. An offset outside of the log is replaced by its nearer end.
    func destination(_ partition: TopicPartition, _ bounds: OffsetBounds) throws(OffsetPlanError) -> Int64 {
        let wanted = try wanted(partition, bounds)
        return self == .current ? wanted : bounds.clamp(wanted)
    }

    private func wanted(_ partition: TopicPartition, _ bounds: OffsetBounds) throws(OffsetPlanError) -> Int64 {
        switch self {
        case .earliest: return bounds.earliest
        case .latest: return bounds.latest
        case .current: return bounds.committed ?? bounds.latest
        case .offset(let offset): return offset
        case .shift(let distance):
            guard let committed = bounds.committed else { throw .nothingToShift(partition) }
            let (sum, overflow) = committed.addingReportingOverflow(distance)
            return overflow ? (distance < 0 ? .min : .max) : sum
        case .time: return bounds.atTime ?? bounds.latest
        case .listed(let offsets): return offsets[partition] ?? bounds.committed ?? bounds.latest
        }
    }

    /// The changes in several partitions, ordered by partition.
    func plan(_ bounds: [TopicPartition: OffsetBounds]) throws(OffsetPlanError) -> [OffsetMove] {
        var moves: [OffsetMove] = []
        for (partition, known) in bounds.sorted(by: { $0.key < $1.key }) {
            let (wanted, to) = (try wanted(partition, known), try destination(partition, known))
            moves.append(
                OffsetMove(
                    partition: partition, from: known.committed, to: to, wanted: wanted == to ? nil : wanted))
        }
        return moves
    }
}

extension OffsetBounds {
    fileprivate func clamp(_ offset: Int64) -> Int64 { min(max(offset, earliest), max(latest, earliest)) }
}
