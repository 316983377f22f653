import MartletBytes
import MartletKafkaProtocol
import MartletRecords
import MartletTesting
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore

/// Batches whose check is too costly for a shard.
@Suite struct CostlyBatchTests {
    private let costly: [UInt8]

    init() throws {
        var options = BatchBuilder.Options()
        options.compression = .zstd
        let zeros = [UInt8](repeating: 0, count: 8 << 20)
        costly = try #require(BatchBuilder.batch(of: [([1], zeros)], timestamp: 0, options)).all.bytes
    }

    @Test func usersTakeTurnsWithOneJobEach() {
        var queue = FairQueue<String, Int>()
        for job in 1...3 { queue.add(job, of: "a") }
        queue.add(4, of: "b")
        #expect([queue.next()?.job, queue.next()?.job, queue.next()?.job] == [1, 4, nil])
        queue.add(5, of: "b")
        queue.add(6, of: "c")
        queue.release("a")
        queue.release("b")
        #expect([queue.next()?.job, queue.next()?.job, queue.next()?.job, queue.next()?.job] == [6, 2, 5, nil])
        #expect(queue.waitingJobs == [3])
    }

    @Test(arguments: [[:], ["compression.type": "lz4", "message.timestamp.type": "LogAppendTime"]])
    func theRequestsOfAConnectionKeepTheirOrder(settings: [String: String]) throws {
        let broker = try TestBroker(settings: ["martlet.shards": "3"])
        defer { broker.stop() }
        let client = try WireClient(port: broker.port)
        try client.createTopic("t", partitions: 3, settings: settings)
        var broken = costly
        broken[broken.count - 1] ^= 1
        for partition in Int32(0)..<3 {
            let batches = [WireClient.batch([1]), costly, WireClient.batch([2]), broken, costly, WireClient.batch([3])]
            try client.write(try batches.flatMap { try client.produceFrame($0, to: "t", partition: partition) })
            let responses = try batches.map { _ in try client.receiveProduced() }
            #expect(responses.map(\.baseOffset) == [0, 1, 2, -1, 3, 4])
            #expect(responses[3].error == .corruptMessage)
        }
    }

    @Test func aClientOverItsQuotaWaitsOnAllConnectionsAndOthersDoNot() throws {
        let broker = try TestBroker(settings: ["martlet.shards": "1"])
        defer { broker.stop() }
        let other = try WireClient(port: broker.port, clientID: "other")
        try other.createTopic("t")
        try other.setQuota(["client-id": "limited"], "request_percentage", 0.000_1)
        let limited = try (0..<4).map { _ in try WireClient(port: broker.port, clientID: "limited") }
        try limited[0].sendProduce(costly, to: "t", partition: 0)
        #expect(try limited[0].receiveProducedThrottle() > 0)
        for client in limited.dropFirst() { try client.sendProduce(costly, to: "t", partition: 0) }
        for offset in Int64(1)...3 {
            try other.sendProduce(costly, to: "t", partition: 0)
            #expect(try other.receiveProduced().baseOffset == offset)
        }
    }
}
