import FoundationEssentials
import MartletClient
import MartletStreams
import Testing

private typealias Numbers = RecordStream<String, Int64>

private func topic(_ name: String) -> Topic<String, Int64> { Topic(name, key: .string, value: .int64) }

private func store(_ name: String) -> Store<String, Int64> { Store(name, key: .string, value: .int64) }

private func windows(_ name: String) -> WindowStore<String, Int64> {
    WindowStore(name, size: .seconds(1), grace: .zero, key: .string, value: .int64)
}

private func sessions(_ name: String) -> SessionStore<String, Int64> {
    SessionStore(name, gap: .seconds(1), grace: .zero, key: .string, value: .int64)
}

private func pairs(_ name: String) -> JoinStore<String, Int64, Int64> {
    JoinStore(name, within: .seconds(1), grace: .zero, key: .string, left: .int64, right: .int64)
}

extension RecordStream<Windowed<String>, Int64> {
    fileprivate func byKey() -> Numbers { map { ($0.key, $1) }.repartitioned() }
}

extension RecordStream<String, Int64> {
    fileprivate func repartitioned() -> Numbers { repartition("keys", key: .string, value: .int64) }
}

struct DelayedResultsTests {
    enum Origin: CaseIterable {
        case window, session, leftJoin, outerJoin, rightSideOfJoin

        fileprivate func results(in builder: TopologyBuilder) -> Numbers {
            let input = builder.stream(from: topic("input"))
            let other = builder.stream(from: topic("other"))
            switch self {
            case .window: return input.count(in: windows("first")).finalResults.byKey()
            case .session: return input.count(in: sessions("first")).finalResults.byKey()
            case .leftJoin: return input.leftJoin(other, in: pairs("first")) { _, _ in Int64(1) }.repartitioned()
            case .outerJoin: return input.outerJoin(other, in: pairs("first")) { _, _ in Int64(1) }.repartitioned()
            case .rightSideOfJoin:
                let delayed: Numbers = input.leftJoin(other, in: pairs("first")) { _, _ in 1 }
                return input.join(delayed, in: pairs("inner")) { value, _ in value }.repartitioned()
            }
        }
    }

    enum Use: CaseIterable {
        case window, session, leftSide, rightSide, merge, tableJoin, tableChanges, repartitioning

        fileprivate func add(to results: Numbers, in builder: TopologyBuilder) {
            let third = builder.stream(from: topic("third"))
            let second = windows("second")
            switch self {
            case .window: results.count(in: second)
            case .session: results.count(in: sessions("second"))
            case .leftSide: _ = results.join(third, in: pairs("second")) { value, _ in value }
            case .rightSide: _ = third.join(results, in: pairs("second")) { value, _ in value }
            case .merge: third.merge(with: results).count(in: second)
            case .tableJoin: results.join(third.count(in: store("table"))) { value, _ in value }.count(in: second)
            case .tableChanges: results.count(in: store("table")).changes.count(in: second)
            case .repartitioning: results.repartition("again", key: .string, value: .int64).count(in: second)
            }
        }
    }

    @Test(arguments: Origin.allCases, Use.allCases) func aWindowRefusesDelayedResults(origin: Origin, use: Use) {
        let topology = Topology { use.add(to: origin.results(in: $0), in: $0) }
        let error = #expect(throws: StreamsError.self) { try TestDriver(topology) }
        #expect(error?.code == .invalidTopology)
        #expect(error?.description.contains("first can reach store second") == true)
    }

    @Test(arguments: Use.allCases) func aWindowTakesMatchesAndTheChangesOfAnotherWindow(use: Use) throws {
        let topology = Topology { builder in
            let other = builder.stream(from: topic("other"))
            let matches = builder.stream(from: topic("input")).join(other, in: pairs("inner")) { value, _ in value }
            let changes = matches.count(in: windows("first")).changes.mapValues { $1 ?? 0 }
            use.add(to: changes.byKey(), in: builder)
        }
        _ = try TestDriver(topology)
    }

    /// The result of a join with a table has the time of the stream's record.
    @Test(arguments: [Origin.window, .session, .leftJoin, .outerJoin])
    func aTableOfDelayedResultsCanBeJoinedBeforeAWindow(origin: Origin) async throws {
        let topology = Topology { builder in
            let table = origin.results(in: builder).count(in: store("table"))
            builder.stream(from: topic("third")).join(table) { value, _ in value }.count(in: windows("second"))
        }
        let driver = try TestDriver(topology)
        try await driver.write(key: "a", value: 1, to: topic("input"), at: time(0))
        try await driver.write(key: "b", value: 1, to: topic("input"), at: time(9_000))
        try await driver.write(key: "a", value: 1, to: topic("third"), at: time(9_000))
        #expect(try await driver.windows(for: "a", in: windows("second")).map(\.value) == [1])
    }

    @Test(arguments: [TimerClock.eventTime, .wallClock])
    func aTimerBeforeAWindowMayRemoveItsStateButNotEmit(clock: TimerClock) async throws {
        let states = store("first")
        let topology = Topology { builder in
            let input = builder.stream(from: topic("input"))
            let results: Numbers = input.process(in: states, clock: clock) { value, context in
                context.state = value
                context.timer = context.now + 1
                context.emit(value)
            } onTimer: { context in
                if context.key == "emitting" { context.emit(1) }
                context.state = nil
            }
            let unordered = clock == .wallClock ? results : results.repartitioned()
            unordered.count(in: windows("second"))
        }
        let driver = try TestDriver(topology, errorPolicy: .deadLetter(topic: "dead"))
        func writeLater(key: String) async throws {
            try await driver.advanceWallClock(by: .seconds(10))
            try await driver.write(key: key, value: 1, to: topic("input"))
        }
        try await writeLater(key: "silent")
        try await writeLater(key: "emitting")
        #expect(try await driver.value(for: "silent", in: states) == nil)

        let error = await #expect(throws: StreamsError.self) { try await writeLater(key: "last") }
        #expect(error?.code == .invalidTopology)
        #expect(error?.description.contains("timers of first can reach store second") == true)
        #expect(try await driver.value(for: "emitting", in: states) == 1)
    }
}
