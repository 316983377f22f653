import MartletBytes
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime
import MartletTesting
import Testing

@testable import MartletBrokerCore

/// A consumer without a session names many partitions again and again. The broker reads only those that have changed, which
/// the consumer must not notice.
@Suite struct SessionlessFetchTests {
    private static let partitions: [Int32] = Array(0..<12)

    @Test(arguments: [1, 8])
    func eachResponseHasWhatWasAcknowledgedBeforeItsRequest(shards: Int) throws {
        let broker = try TestBroker(settings: ["martlet.shards": "\(shards)"])
        defer { broker.stop() }
        let producer = try WireClient(port: broker.port)
        let consumer = try WireClient(port: broker.port)
        try producer.createTopic("t", partitions: 12)
        var generator = SeededGenerator(seed: 1)
        var ends = [Int64](repeating: 0, count: 12)
        var positions = ends
        for _ in 0..<300 {
            let chosen = Int.random(in: 0..<12, using: &generator)
            switch Int.random(in: 0..<4, using: &generator) {
            case 0:
                #expect(try producer.produce([1], to: "t", partition: Int32(chosen)).error == .none)
                ends[chosen] += 1
            case 1: positions[chosen] = Int64.random(in: 0...ends[chosen], using: &generator)
            default: positions[chosen] = ends[chosen]
            }
            // librdkafka rotates its partitions, and other clients name them in any order.
            let rotated = Array(Self.partitions[chosen...] + Self.partitions[..<chosen])
            let ordered = Bool.random(using: &generator) ? rotated : rotated.shuffled(using: &generator)
            let named = ordered.dropLast(Int.random(in: 0...2, using: &generator))
            try consumer.sendFetch(named.map { ($0, positions[Int($0)]) }, maximumWait: 0)
            let expected = named.map { partition in
                let end = ends[Int(partition)]
                return Row(partition: partition, highWatermark: end, hasRecords: positions[Int(partition)] < end)
            }
            #expect(try consumer.receiveRows() == expected)
        }
    }

    @Test(arguments: [1, 8])
    func aPartitionThatWasIdleWakesTheNextFetch(shards: Int) throws {
        let broker = try TestBroker(settings: ["martlet.shards": "\(shards)"])
        defer { broker.stop() }
        let producer = try WireClient(port: broker.port)
        let consumer = try WireClient(port: broker.port)
        try producer.createTopic("t", partitions: 12)
        var wanted = Self.partitions.map { (partition: $0, offset: Int64(0)) }
        for partition in Self.partitions {
            try consumer.sendFetch(wanted, maximumWait: 600_000)
            _ = try producer.produce([1], to: "t", partition: partition)
            #expect(try consumer.receiveRows().filter(\.hasRecords).map(\.partition) == [partition])
            wanted[Int(partition)].offset = 1
        }
    }

    @Test(arguments: [1, 8])
    func idlePartitionsOfADeletedTopicGetAnError(shards: Int) throws {
        let broker = try TestBroker(settings: ["martlet.shards": "\(shards)"])
        defer { broker.stop() }
        let client = try WireClient(port: broker.port)
        try client.createTopic("t", partitions: 12)
        let wanted = Self.partitions.map { (partition: $0, offset: Int64(0)) }
        for _ in 0..<3 {
            try client.sendFetch(wanted, maximumWait: 0)
            #expect(try client.receiveRows().allSatisfy { $0.error == .none })
        }
        try client.sendDeleteTopic("t")
        try client.receiveDeletedTopic()
        try client.sendFetch(wanted, maximumWait: 0)
        #expect(try client.receiveRows().map(\.error) == wanted.map { _ in .unknownTopicOrPartition })
    }

    /// The spare context still has the memory of its last request, which may have named 8 MB of topics.
    @Test func theSpareContextIsNeverKept() {
        var contexts = SessionlessContexts(budgetOfShard: 100 << 20) { _ in }
        let spare = contexts.take(partitions: 1, connection: 1)
        contexts.release(spare)
        #expect(contexts.take(partitions: 2, connection: 1) !== spare)
    }

    @Test func aKeptContextCountsWithItsLargestRequestUntilItsConnectionEnds() {
        var chargedBytes = 0
        var contexts = SessionlessContexts(budgetOfShard: 100 << 20) { chargedBytes += $0 }
        #expect(contexts.take(partitions: 20_000, connection: 1).isKept)
        #expect(contexts.take(partitions: 2, connection: 1).isKept)
        #expect(!contexts.take(partitions: 20_000, connection: 2).isKept)
        #expect(chargedBytes == 20_000 * (FetchTarget.fixedMemoryBytes + 1))
        contexts.discard(of: 1)
        #expect(chargedBytes == 0)
        #expect(contexts.take(partitions: 20_000, connection: 2).isKept)
    }

    @Test func keptContextsLeaveMostOfASmallBudget() {
        var contexts = SessionlessContexts(budgetOfShard: 1 << 20) { _ in }
        #expect(contexts.take(partitions: 500, connection: 1).isKept)
        #expect(!contexts.take(partitions: 500, connection: 2).isKept)
    }
}

extension SessionlessContexts {
    fileprivate mutating func take(partitions: Int32, connection: UInt64) -> FetchContext {
        let targets = (0..<partitions).map { partition in
            FetchTarget(
                key: FetchKey(topicID: .zero, name: Name("t"), partition: partition, isByID: false),
                wanted: FetchPartition(index: partition, fetchOffset: 0, partitionMaxBytes: 1))
        }
        let options = FetchOptions(version: 4, readsCommitted: false)
        return take(for: targets, options: options, hasRack: false, connection: connection, now: .zero)
    }
}

private struct Row: Equatable {
    let partition: Int32
    var error = ErrorCode.none
    let highWatermark: Int64
    let hasRecords: Bool
}

extension WireClient {
    /// Sends a Fetch of version 4 for partitions of the topic `t`.
    fileprivate func sendFetch(_ wanted: [(partition: Int32, offset: Int64)], maximumWait: Int32) throws {
        try send(.fetch, version: 4) { (writer) throws(EncodeError) in
            writer.write(Int32(-1))
            writer.write(maximumWait)
            writer.write(Int32(1))
            writer.write(Int32.max)
            writer.write(Int8(0))
            writer.write(Int32(1))
            try writer.write("t", compact: false)
            writer.write(Int32(wanted.count))
            for (partition, offset) in wanted {
                writer.write(partition)
                writer.write(offset)
                writer.write(Int32.max)
            }
        }
    }

    fileprivate func receiveRows() throws -> [Row] {
        try receive(.fetch, version: 4) { (cursor) throws(DecodeError) in
            try cursor.skip(8)
            _ = try cursor.string(compact: false)
            var rows: [Row] = []
            for _ in 0..<(try cursor.int32()) {
                let partition = try cursor.int32()
                let error = ErrorCode(rawValue: try cursor.int16())
                let highWatermark = try cursor.int64()
                try cursor.skip(12)
                let records = try cursor.nullableBytes(compact: false) ?? []
                rows.append(
                    Row(partition: partition, error: error, highWatermark: highWatermark, hasRecords: !records.isEmpty))
            }
            return rows
        }
    }
}
