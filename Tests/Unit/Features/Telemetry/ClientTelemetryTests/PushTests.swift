import MartletBytes
import MartletClocks
import MartletKafkaProtocol
import MartletRecords
import MartletTestSupport
import Testing

@testable import MartletClientTelemetry

private let everything = Assignment(prefixes: [""], intervalMs: 5_000)

private func read(_ payload: [UInt8], codec: Int8 = 0, as assignment: Assignment = everything) -> Result<
    PushedMetrics, PushRefusal
> {
    Result { () throws(PushRefusal) in
        try PushedMetrics(payload, codec: codec, assignment: assignment, maximumBytes: 1 << 20)
    }
}

private func refusal(of payload: [UInt8], codec: Int8 = 0) -> ErrorCode? {
    guard case .failure(let refusal) = read(payload, codec: codec) else { return nil }
    return refusal.code
}

@Suite struct LibraryTests {
    struct Case: Sendable, CustomTestStringConvertible {
        let testDescription: String
        /// Each push is a list of metrics.
        let pushes: [[[UInt8]]]
        let figures: [ClientFigure: Double]
    }

    static let latency = "producer.node.request.latency.avg"
    static let connections = "producer.connection.creation.total"
    static let throttle = "producer.produce.throttle.time.avg"

    static let cases = [
        Case(
            testDescription: "Java sends NaN for an average without samples, and sums as doubles",
            pushes: [
                [OTLP.deltaSum("consumer.coordinator.rebalance.total", .double(7))],
                [
                    OTLP.deltaSum("consumer.coordinator.rebalance.total", .double(2)),
                    OTLP.gauge("consumer.coordinator.commit.latency.avg", .double(.nan)),
                    OTLP.gauge("consumer.poll.idle.ratio.avg", .double(0.25)),
                ],
            ], figures: [.rebalances: 2, .pollIdleTime: 25]),
        Case(
            testDescription: "librdkafka's latency of produce requests is preferred to that of all requests",
            pushes: [
                [
                    OTLP.gauge(latency, .double(1), labels: OTLP.label("node.id", integer: 1)),
                    OTLP.gauge("producer.request.latency.avg", .double(8)),
                    OTLP.gauge("producer.record.queue.time.max", .integer(3)),
                ]
            ], figures: [.produceLatency: 8, .longestQueueTime: 3]),
        Case(
            testDescription: "franz-go has latencies only for each broker",
            pushes: [
                [
                    OTLP.gauge(latency, .double(4), labels: OTLP.label("node_id", integer: 1)),
                    OTLP.gauge(latency, .double(9), labels: OTLP.label("node_id", integer: 2)),
                ]
            ], figures: [.produceLatency: 9]),
        Case(
            testDescription: "franz-go leaves out a gauge that has become 0",
            pushes: [[OTLP.gauge(throttle, .double(300))], []], figures: [:]),
        Case(
            testDescription: "franz-go leaves out a sum that has not grown",
            pushes: [
                [], [OTLP.deltaSum(connections, .integer(2))], [], [OTLP.deltaSum(connections, .integer(1))], [],
            ], figures: [.newConnections: 3]),
    ]

    @Test(arguments: cases) func figuresMeanTheSame(_ example: Case) throws {
        var store = TelemetryStore()
        for push in example.pushes {
            let refusal = store.record(read(push.flatMap(\.self)), of: makeClient(), assignment: everything, now: 0)
            #expect(refusal == nil)
        }
        let figures = try #require(store.instances.first).figures
        #expect(Dictionary(uniqueKeysWithValues: figures.map { ($0.figure, $0.value) }) == example.figures)
    }

    @Test(arguments: [
        OTLP.label("node_id", text: "node-1"), OTLP.label("node.id", integer: 1), OTLP.label("node_id", integer: 1),
        OTLP.label("node_id", integer: 1) + OTLP.label("Client.ID", text: "x") + OTLP.label("__name__", text: "x"),
    ])
    func aBrokerHasOneLabel(_ labels: [UInt8]) throws {
        let metrics = try read(OTLP.gauge(Self.latency, .double(1), labels: labels)).get()
        #expect(metrics.points.keys.map(\.labels) == [["node_id": "1"]])
    }

    @Test(arguments: Compression.allCases) func everyCodecIsRead(_ compression: Compression) throws {
        let payload = compressed(OTLP.gauge(Self.latency, .double(1)), with: compression)
        #expect(try read(payload, codec: Int8(compression.rawValue)).get().points.count == 1)
    }

    /// librdkafka and franz-go send Snappy without Java's framing.
    @Test func rawSnappyIsRead() throws {
        let framingBytes = 20
        let block = compressed(OTLP.gauge(Self.latency, .double(1)), with: .snappy).dropFirst(framingBytes)
        #expect(try read(Array(block), codec: 2).get().points.count == 1)
    }
}

@Suite struct BadPushTests {
    @Test(arguments: Compression.allCases) func aLargePayloadIsTooLarge(_ compression: Compression) {
        let payload = compressed(OTLP.field(9, Array(repeating: 0, count: 2 << 20)), with: compression)
        #expect(refusal(of: payload, codec: Int8(compression.rawValue)) == .telemetryTooLarge)
    }

    @Test func malformedPayloadsAreRefused() {
        let payload = OTLP.gauge("a", .double(1), labels: OTLP.label("b", text: "c"))
        for length in 1..<payload.count { #expect(refusal(of: Array(payload.prefix(length))) == .invalidRecord) }
        #expect(refusal(of: [0x0A] + Array(repeating: 0xFF, count: 9) + [1]) == .invalidRecord)
        #expect(refusal(of: payload, codec: 4) == .invalidRecord)
        #expect(refusal(of: payload, codec: -1) == .unsupportedCompressionType)
        #expect(refusal(of: [], codec: 4) == nil)
    }

    @Test func limitsAreKept() {
        let manyLabels = (0...16).flatMap { OTLP.label("a\($0)", text: "b") }
        #expect(refusal(of: OTLP.gauge("a", .double(1), labels: manyLabels)) == .telemetryTooLarge)
        #expect(refusal(of: OTLP.gauge(String(repeating: "a", count: 513), .double(1))) == .telemetryTooLarge)
        let point = OTLP.gauge("a", .double(1))
        #expect(refusal(of: (0...10_000).flatMap { _ in point }) == .telemetryTooLarge)
        #expect(refusal(of: (0..<7_000).flatMap { OTLP.gauge("a\($0)", .double(1)) }) == .telemetryTooLarge)
    }

    @Test func whatWasNotRequestedIsLeftOut() throws {
        let assignment = Assignment(prefixes: ["org.apache.kafka.producer."], intervalMs: 100)
        let payload = OTLP.gauge("producer.a", .double(1)) + OTLP.gauge("consumer.a", .double(1))
        #expect(try read(payload, as: assignment).get().points.keys.map(\.name) == ["producer.a"])
    }

    @Test func everNewLabelsTakeBoundedMemory() throws {
        var store = TelemetryStore()
        var errors: Set<ErrorCode?> = []
        for round in 0..<6 {
            let payload = (0..<1_000).flatMap {
                OTLP.deltaSum("a", .integer(1), labels: OTLP.label("request", text: "\(round)-\($0)"))
            }
            errors.insert(store.record(read(payload), of: makeClient(), assignment: everything, now: 0)?.code)
            #expect(try #require(store.instances.first).series.count < 4_000)
        }
        #expect(errors == [nil, .telemetryTooLarge])
    }

    @Test func everNewInstancesDisplaceTheOldest() {
        var store = TelemetryStore()
        let empty = read([])
        for number in 0..<TelemetryStore.maximumInstances + 3 {
            _ = store.record(
                empty, of: makeClient(number: UInt64(number)), assignment: everything,
                now: MonotonicTime(milliseconds: Int64(number)))
        }
        #expect(store.instances.count == TelemetryStore.maximumInstances)
        #expect(store.instances.map(\.reportedAt).min() == 3)
        store.expire(now: 3_600_000)
        #expect(store.instances.isEmpty)
    }

    @Test func anotherUsersFloodNeitherDisplacesNorHidesAnInstance() {
        var store = TelemetryStore()
        let empty = read([])
        _ = store.record(empty, of: makeClient(number: 7), assignment: everything, now: 0)
        for number in 0..<TelemetryStore.maximumInstances + 3 {
            _ = store.record(
                empty, of: makeClient(number: UInt64(number), user: "User:eve"), assignment: everything,
                now: MonotonicTime(milliseconds: Int64(number) + 1))
        }
        let instances = Array(store.instances)
        #expect(instances.newest(limit: 3).map(\.client.principal) == ["User:eve", "User:ann", "User:eve"])
        // Eve has an instance with the id 7 too.
        #expect(instances.longestKnown(limit: 5).map(\.client.id.low) == [7, 4, 5, 6, 8])
        #expect(instances.longestKnown(limit: 1).map(\.client.principal) == ["User:ann"])
    }

    @Test func anotherUserCannotOverwriteAnInstance() {
        var store = TelemetryStore()
        _ = store.record(read(OTLP.gauge("a", .double(1))), of: makeClient(), assignment: everything, now: 0)
        _ = store.record(read([]), of: makeClient(user: "User:eve"), assignment: everything, now: 0)
        #expect(store.instances.map(\.series.count).sorted() == [0, 1])
    }

    @Test func onlyEarlyPushesOfTheSameAssignmentAreThrottled() {
        let history = PushHistory(assignment: everything, isTerminating: false, time: 0)
        #expect(history.refusal(ofPushFor: everything, isTerminating: false, now: 100) == .throttlingQuotaExceeded)
        #expect(history.refusal(ofPushFor: everything, isTerminating: false, now: 4_990) == nil)
        #expect(history.refusal(ofPushFor: everything, isTerminating: true, now: 100) == nil)
        let changed = Assignment(prefixes: ["a"], intervalMs: 5_000)
        #expect(history.refusal(ofPushFor: changed, isTerminating: false, now: 100) == nil)
        let ended = PushHistory(assignment: everything, isTerminating: true, time: 0)
        #expect(ended.refusal(ofPushFor: everything, isTerminating: true, now: 9_000) == .invalidRequest)
    }
}
