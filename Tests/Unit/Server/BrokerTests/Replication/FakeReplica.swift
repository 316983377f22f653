import MartletBytes
import MartletKafkaProtocol
import MartletRuntime
import MartletScriptedLinks

@testable import MartletBroker
@testable import MartletBrokerCore
@testable import MartletPartitions

/// One record of a fake log, which is also its form on the wire: there are no batches.
struct FakeRecord: Equatable {
    var epoch: Int32
    var value: Int64

    static let size = 12

    static func bytes(of records: some Sequence<FakeRecord>) -> [UInt8] {
        var writer = ByteWriter()
        for record in records {
            writer.write(record.epoch)
            writer.write(record.value)
        }
        return writer.bytes
    }
}

/// The log of a fake replica, whether it leads or follows.
struct FakeLog: Equatable {
    var start: Int64 = 0
    var records: [FakeRecord] = []
    var end: Int64 { start + Int64(records.count) }

    func epoch(before offset: Int64) -> Int32 {
        offset > start && offset <= end ? records[Int(offset - start) - 1].epoch : -1
    }

    mutating func append(_ values: ClosedRange<Int64>, epoch: Int32) {
        records += values.map { FakeRecord(epoch: epoch, value: $0) }
    }

    /// The largest epoch not above `epoch`, and its end.
    func end(of epoch: Int32) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        guard let first = records.first else { return nil }
        let count = records.prefix { $0.epoch <= epoch }.count
        let last = count == 0 ? min(epoch, first.epoch) : records[count - 1].epoch
        return (LeaderEpoch(last), start + Int64(count))
    }
}

/// A follower's replica in memory. Changes of its log are done later, or when the test says so.
final class FakeReplica: FollowedPartition {
    let id: TopicPartition
    let topicID: UUID
    var log: FakeLog
    var leaderEpoch: LeaderEpoch
    private(set) var highWatermark: Int64 = 0
    /// While true, what is appended does not get durable.
    var isDiskStuck = false { didSet { if !isDiskStuck { finish() } } }
    /// Refuses so many responses as damaged.
    var damagedResponses = 0
    private(set) var cuts: [Int64] = []
    private(set) var durableOffset: Int64
    private var waiting: [(Bool) -> Void] = []
    private let loop: ScriptedLoop

    init(_ partition: Int32, _ loop: ScriptedLoop, log: FakeLog = FakeLog(), epoch: LeaderEpoch = 1) {
        id = TopicPartition(topic: "orders", partition: partition)
        topicID = UUID(high: 1, low: 1)
        self.loop = loop
        self.log = log
        leaderEpoch = epoch
        durableOffset = log.end
    }

    var followPosition: FollowPosition {
        FollowPosition(
            offset: durableOffset, lastEpoch: LeaderEpoch(log.epoch(before: durableOffset)), leaderEpoch: leaderEpoch,
            logStartOffset: log.start, highWatermark: highWatermark)
    }

    func end(ofLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        log.end(of: epoch.rawValue)
    }

    func follow(
        records: UnsafeMutableRawBufferPointer, fetchOffset: Int64, completion: @escaping (Bool) -> Void
    ) throws(FollowRefusal) {
        if damagedResponses > 0 {
            damagedResponses -= 1
            throw .corrupt
        }
        var cursor = ByteCursor(UnsafeRawBufferPointer(records))
        // Records that were staged for an earlier leader may come again.
        var offset = durableOffset
        while let epoch = try? cursor.int32(), let value = try? cursor.int64() {
            if offset >= log.end { log.records.append(FakeRecord(epoch: epoch, value: value)) }
            offset += 1
        }
        guard durableOffset < log.end else { return loop.post { completion(true) } }
        waiting.append(completion)
        if !isDiskStuck { loop.post { self.finish() } }
    }

    private func finish() {
        guard !isDiskStuck else { return }
        durableOffset = log.end
        let finished = waiting
        waiting = []
        for completion in finished { completion(true) }
    }

    func leaderAdvanced(highWatermark: Int64, logStartOffset: Int64) {
        self.highWatermark = max(self.highWatermark, min(highWatermark, log.end))
    }

    func truncate(to offset: Int64, completion: @escaping (Bool) -> Void) {
        cuts.append(offset)
        loop.post { [self] in
            log.records.removeLast(Int(log.end - offset))
            durableOffset = log.end
            completion(true)
        }
    }

    func restart(at offset: Int64, completion: @escaping (Bool) -> Void) {
        cuts.append(offset)
        loop.post { [self] in
            log = FakeLog(start: offset)
            durableOffset = offset
            completion(true)
        }
    }
}

extension FollowedPartition where Self: AnyObject {
    func restartAtEndOfTier(completion: @escaping (Bool) -> Void) { completion(false) }
    var identity: ObjectIdentifier { ObjectIdentifier(self) }
}
