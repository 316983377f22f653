import Foundation
import MartletClient
import MartletStreams

/// The stream applications of Tests/Acceptance/clients/test_swift_streams.py. `name` begins the names of their topics.
struct StreamTopologies {
    let client: KafkaClient
    let name: String

    private var settings: [String: String] { client.configuration.otherProperties }

    func run(_ command: String) async throws {
        var configuration = StreamsApplication.Configuration(
            id: "\(name)-swift", stateDirectory: settings["state.dir"] ?? "")
        configuration.cacheBytes = settings["cache.bytes"].flatMap { Int($0) } ?? configuration.cacheBytes
        configuration.transactionTimeout = client.configuration.producer.transactionTimeout
        let topology = command == "compare" ? Topology(buildAllKinds) : Topology(buildCounts)
        try await StreamsApplication(topology, client: client, configuration: configuration).run()
    }

    private func topic(_ suffix: String) -> Topic<String, Int64> {
        Topic("\(name)-\(suffix)", key: .string, value: .int64)
    }

    private func duration(_ setting: String) -> Duration { .milliseconds(settings[setting].flatMap { Int($0) } ?? 0) }

    /// Each kind of window and join. AllKinds.java has the same for Kafka Streams.
    @Sendable private func buildAllKinds(_ builder: TopologyBuilder) {
        let output = Topic("\(name)-swift", key: .string, value: .string)
        let left = builder.stream(from: topic("left"))
        let right = builder.stream(from: topic("right"))
        let table = builder.table(from: topic("table"), in: Store("table", key: .string, value: .int64))
        let size = duration("size")
        let grace = duration("grace")

        func write(_ kind: String, _ windows: WindowedTable<String, Int64>) {
            windows.changes.map { ("\(kind) \($0.key) \($0.startMs) \($0.endMs)", $1.map(String.init)) }.write(
                to: output)
            windows.finalResults.map { ("final-\(kind) \($0.key) \($0.startMs) \($0.endMs)", "\($1)") }.write(
                to: output)
        }
        func write(_ kind: String, _ pairs: RecordStream<String, String>) {
            pairs.map { ("\(kind) \($0)", $1) }.write(to: output)
        }
        func pair(_ first: Int64?, _ second: Int64?) -> String {
            [first, second].map { $0.map(String.init) ?? "null" }.joined(separator: "+")
        }
        func joinStore(_ name: String) -> JoinStore<String, Int64, Int64> {
            JoinStore(name, within: duration("within"), grace: grace, key: .string, left: .int64, right: .int64)
        }

        for (kind, advance) in [("tumbling", size), ("hopping", duration("advance"))] {
            let store = WindowStore(kind, size: size, advance: advance, grace: grace, key: .string, value: .int64)
            write(kind, left.aggregate(in: store, initial: 0) { $0 += $1 })
        }
        let sessions = SessionStore("session", gap: duration("gap"), grace: grace, key: .string, value: .int64)
        write("session", left.aggregate(in: sessions, initial: 0, update: { $0 += $1 }, merge: { $0 += $1 }))
        write("table-inner", left.join(table) { pair($0, $1) })
        write("table-left", left.leftJoin(table) { pair($0, $1) })
        write("stream-inner", left.join(right, in: joinStore("inner")) { pair($0, $1) })
        write("stream-left", left.leftJoin(right, in: joinStore("left")) { pair($0, $1) })
        write("stream-outer", left.outerJoin(right, in: joinStore("outer")) { pair($0, $1) })
    }

    /// Counts the numbers by their remainder, behind a repartitioning. It also sums each key's numbers in windows.
    @Sendable private func buildCounts(_ builder: TopologyBuilder) {
        let numbers = builder.stream(from: topic("numbers"))
        numbers.map { ("\($1 % 500)", $1) }.repartition("remainders", key: .string, value: .int64)
            .count(in: Store("counts", key: .string, value: .int64)).changes.write(to: topic("counts"))
        let windows = WindowStore("sums", size: .seconds(1), grace: .zero, key: .string, value: .int64)
        numbers.aggregate(in: windows, initial: 0) { $0 += $1 }.finalResults
            .map { ("\($0.key) \($0.startMs)", $1) }.write(to: topic("sums"))
    }
}
