import MartletBytes
import MartletClocks
import MartletLogStorage

/// How far a pass has come. It takes the replicas in the order of their topic ids and partitions, whatever their shards are.
package struct PassPosition: Sendable, Equatable {
    package static let start = PassPosition(
        partition: TopicIDPartition(topicID: .zero, partition: 0), offset: 0, isWhole: true)

    package var partition: TopicIDPartition
    package var offset: Int64
    /// False if an earlier replica could not be checked.
    package var isWhole: Bool

    package init(partition: TopicIDPartition, offset: Int64, isWhole: Bool) {
        self.partition = partition
        self.offset = offset
        self.isWhole = isWhole
    }
}

extension TopicIDPartition {
    /// The order of a pass.
    package func precedes(_ other: TopicIDPartition) -> Bool {
        topicID == other.topicID ? partition < other.partition : topicID < other.topicID
    }
}

/// What a broker's scrubber keeps over a restart. Losing it only makes a pass begin again.
package struct ScrubCheckpoint: Sendable, Equatable {
    /// A broker that has just started has other work, so no pass begins for this long.
    private static let startupDelay = Interval.seconds(60)
    /// After a pass that could not check every replica, the next one waits at most this long.
    private static let retryInterval = Interval.seconds(3_600)

    private var creationTime: WallTime
    private var passEndTime: WallTime?
    private var wholePassEndTime: WallTime?
    /// nil between two passes.
    package var position: PassPosition?

    package init(now: WallTime) { creationTime = now }

    package var hasWholePass: Bool { wholePassEndTime != nil }

    /// Milliseconds since the last whole pass has ended; without one, since the scrubber first ran.
    package func passAgeMs(now: WallTime) -> Int64 { now.ageMs(of: (wholePassEndTime ?? creationTime).timestamp) }

    package mutating func endPass(isWhole: Bool, now: WallTime) {
        position = nil
        passEndTime = now
        if isWhole { wholePassEndTime = now }
    }

    /// How long the scrubber has nothing to do.
    package func timeUntilPass(interval: Interval, uptime: Interval, now: WallTime) -> Interval {
        guard position == nil else { return .zero }
        let earliest = max(min(interval, Self.startupDelay) - uptime, .zero)
        // An end in the future was stored with a wrong clock.
        guard let passEndTime, passEndTime <= now else { return earliest }
        let pause = passEndTime == wholePassEndTime ? interval : min(interval, Self.retryInterval)
        return max(pause - .milliseconds(now.ageMs(of: passEndTime.timestamp)), earliest)
    }

    /// A checkpoint file. Its first line has the three times, with `-` for none. A second line has the position.
    package func encode() -> [UInt8] {
        let times = [creationTime, passEndTime, wholePassEndTime].map { time in time.map { "\($0.timestamp)" } ?? "-" }
        var lines = [times.joined(separator: " ")]
        if let position {
            let key = position.partition
            lines.append("\(key.topicID) \(key.partition) \(position.offset) \(position.isWhole)")
        }
        return TextCheckpoint.encode(lines)
    }

    /// nil if the bytes are not such a file.
    package init?(decoding bytes: [UInt8]) {
        guard let lines = TextCheckpoint.decode(bytes), let first = lines.first else { return nil }
        let times = first.map { Int64($0).map(WallTime.init(timestamp:)) }
        guard times.count == 3, let created = times[0] else { return nil }
        creationTime = created
        passEndTime = times[1]
        wholePassEndTime = times[2]
        guard let fields = lines.dropFirst().first else { return }
        guard fields.count == 4, let topicID = UUID(String(fields[0])), let partition = Int32(fields[1]),
            let offset = Int64(fields[2]), let isWhole = Bool(String(fields[3]))
        else { return nil }
        position = PassPosition(
            partition: TopicIDPartition(topicID: topicID, partition: partition), offset: offset, isWhole: isWhole)
    }
}
