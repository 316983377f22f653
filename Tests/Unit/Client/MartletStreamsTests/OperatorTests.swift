import FoundationEssentials
import MartletClient
import MartletStreams
import Testing

private let input = Topic("input", key: .string, value: .int64)
private let other = Topic("other", key: .string, value: .int64)
private let output = Topic("output", key: .string, value: .string)
private let sums = Store("sums", key: .string, value: .int64)

struct Planned: Error {}

func time(_ milliseconds: Int64) -> Date { Date(timeIntervalSince1970: Double(milliseconds) / 1_000) }

extension RecordStream {
    /// Writes each record as text to `output`.
    fileprivate func show() { map { ("\($0)", "\($1)") }.write(to: output) }

    fileprivate func showWindows() where Key == Windowed<String> {
        map { ("\($0.key) \($0.startMs)-\($0.endMs)", $1) }.show()
    }
}

extension TestDriver {
    /// Writes a record, and returns what it has caused in `output`.
    @discardableResult
    fileprivate func put(
        _ key: String, _ value: Int64 = 1, at milliseconds: Int64 = 0, to topic: Topic<String, Int64> = input
    )
        async throws -> [String]
    {
        try await write(key: key, value: value, to: topic, at: time(milliseconds))
        return try await shown()
    }

    fileprivate func shown() async throws -> [String] { try await read(output).map { "\($0.key): \($0.value)" } }
}

struct OperatorTests {
    @Test func statelessOperatorsKeepTheTimeAndTheHeaders() async throws {
        let driver = try TestDriver(
            Topology { builder in
                let (even, odd) = builder.stream(from: input).filter { $1 > 0 }.branch { $1 % 2 == 0 }
                even.flatMapValues { [$1, $1] }.merge(with: odd.mapValues { -$1 }).show()
            })
        #expect(try await driver.put("a", 0) + driver.put("a", 2) + driver.put("a", 3) == ["a: 2", "a: 2", "a: -3"])
        try await driver.write(input.record(key: "a", value: 1, headers: [Header("trace", "x")], timestamp: time(7)))
        let written = driver.readRecords(of: output.name)
        #expect(written.map(\.timestamp) == [time(7)] && written.map(\.headers) == [[Header("trace", "x")]])
    }

    @Test func aRepartitionedStreamIsAggregatedByItsNewKey() async throws {
        let driver = try TestDriver(
            Topology { builder in
                builder.stream(from: input).map { (String($0.prefix(1)), $1) }
                    .repartition("initials", key: .string, value: .int64)
                    .aggregate(in: sums, initial: 10) { $0 += $1 }.changes.write(to: other)
            })
        try await driver.put("ann", 1)
        try await driver.put("al", 2)
        #expect(try await driver.read(other).map(\.value) == [11, 13])
        #expect(try await [driver.value(for: "a", in: sums), driver.value(for: "b", in: sums)] == [13, nil])
    }

    @Test func aJoinSeesTheTableAsItIsAtTheTime() async throws {
        let driver = try TestDriver(
            Topology { builder in
                let table = builder.table(from: other, in: sums)
                let stream = builder.stream(from: input)
                stream.join(table) { "inner \($0 + $1)" }.show()
                stream.leftJoin(table) { "left \($0 + ($1 ?? 0))" }.show()
            })
        #expect(try await driver.put("a") == ["a: left 1"])
        #expect(try await driver.put("a", 10, to: other) + driver.put("a") == ["a: inner 11", "a: left 11"])
        try await driver.write(ProducerRecord(topic: other.name, key: "a", value: nil))
        #expect(try await driver.put("a") == ["a: left 1"])
    }

    @Test func aJoinFindsTheValueOfItsTimeWithinTheHistory() async throws {
        let store = Store("prices", history: .milliseconds(100), key: .string, value: .int64)
        let topology = Topology { $0.stream(from: input).leftJoin($0.table(from: other, in: store)) { $1 ?? 0 }.show() }
        let driver = try TestDriver(topology)
        for time in [10, 30, 20] as [Int64] { try await driver.put("a", time, at: time, to: other) }
        var found: [String] = []
        for time in [130, 30, 29] as [Int64] { found += try await driver.put("a", at: time) }
        #expect(found == ["a: 30", "a: 30"])
        #expect(driver.readLateRecords().map { $0.headers[text: "__streams.late.time"] } == ["29"])
        // A query gets the value that was written last, which compaction keeps too.
        #expect(try await driver.value(for: "a", in: store) == 20)

        let strict = try TestDriver(topology, errorPolicy: .deadLetter(topic: "dead"), latePolicy: .stop)
        try await strict.put("a", at: 130)
        let error = await #expect(throws: StreamsError.self) { try await strict.put("a", at: 29) }
        #expect(error?.record?.offset == 1 && error?.description.contains("too late for store prices") == true)
    }

    @Test func theHistoryOfATableExpiresBesideAQuietStream() async throws {
        let store = Store("prices", history: .milliseconds(100), key: .string, value: .int64)
        let driver = try TestDriver(
            Topology { $0.stream(from: input).leftJoin($0.table(from: other, in: store)) { $1 ?? 0 }.show() })
        for time in [10, 1_000] as [Int64] { try await driver.put("a", time, at: time, to: other) }
        #expect(try await driver.put("a", at: 20) == ["a: 10"])
        for _ in 0..<2 { try await driver.advanceWallClock(by: .seconds(3_600)) }
        #expect(try await driver.put("a", at: 20) + driver.put("a", at: 900) == ["a: 10"])
        #expect(driver.readLateRecords().count == 1)
    }

    @Test(arguments: [false, true]) func aRecordFromTheFutureMakesNoOtherLate(repartitions: Bool) async throws {
        let store = WindowStore("counts", size: .seconds(1), grace: .zero, key: .string, value: .int64)
        let driver = try TestDriver(
            Topology { builder in
                let stream = builder.stream(from: input).withEventTime { time($1) }
                let keyed = repartitions ? stream.repartition("keys", key: .string, value: .int64) : stream
                keyed.count(in: store).finalResults.showWindows()
            })
        let year9000: Int64 = 221_845_392_000_000
        var results: [String] = []
        for time in [1, year9000, year9000, 2, 1_000, 3] { results += try await driver.put("a", time) }
        #expect(results == ["a 0-1000: 2"] && driver.readLateRecords().count == 1)

        // If all records are ahead of the clock, each counts once the clock has reached it.
        try await driver.advanceWallClock(by: .milliseconds(year9000 - 60_000))
        #expect(try await driver.put("a", year9000 + 1_000) == [])
        try await driver.advanceWallClock(by: .seconds(60))
        #expect(
            try await driver.put("a", year9000 + 60_000) == ["a 1000-2000: 1", "a \(year9000)-\(year9000 + 1_000): 2"])
    }

    @Test func timesThatPassTheClockInSmallStepsCloseWindows() async throws {
        let store = WindowStore("counts", size: .seconds(1), grace: .zero, key: .string, value: .int64)
        let driver = try TestDriver(Topology { $0.stream(from: input).count(in: store).finalResults.showWindows() })
        let year9000: Int64 = 221_845_392_000_000
        try await driver.advanceWallClock(by: .milliseconds(year9000))
        var results: [String] = []
        for step in 0...5 as ClosedRange<Int64> { results += try await driver.put("a", at: year9000 + 9_000 * step) }
        #expect(results.count == 5)
    }

    @Test func aFilterCanSeeTheTime() async throws {
        let driver = try TestDriver(Topology { $0.stream(from: input).filter { _, _, at in at < time(5) }.show() })
        #expect(try await driver.put("a", at: 4) + driver.put("b", at: 5) == ["a: 1"])
    }

    @Test func theOpenSessionsOfAKeyNeedNotFitIntoARecord() async throws {
        let store = SessionStore("visits", gap: .milliseconds(1), grace: .seconds(9), key: .string, value: .bytes)
        let driver = try TestDriver(
            Topology {
                $0.stream(from: input).aggregate(
                    in: store, initial: [UInt8](repeating: 0, count: 100_000), update: { _, _ in }, merge: { _, _ in })
            })
        for time in 0..<20 as Range<Int64> { try await driver.put("a", at: 10 * time) }
        #expect(try await driver.sessions(for: "a", in: store).count == 20)
    }

    @Test func theDriverGoesOnAfterAnErrorBehindARepartitioning() async throws {
        let driver = try TestDriver(
            Topology { builder in
                builder.stream(from: input).repartition("keys", key: .string, value: .int64)
                    .aggregate(in: sums, initial: 0) { sum, value in
                        guard value != 13 else { throw Planned() }
                        sum += value
                    }.changes.write(to: other)
            })
        await #expect(throws: StreamsError.self) { try await driver.put("a", 13) }
        try await driver.write(input.record(key: "a", value: 1, headers: [Header("trace", "x")]))
        #expect(driver.readRecords(of: other.name).map(\.headers) == [[Header("trace", "x")]])
    }

    @Test func hoppingWindowsTakeRecordsUntilTheirGraceIsOver() async throws {
        let store = WindowStore(
            "counts", size: .milliseconds(10), advance: .milliseconds(5), grace: .milliseconds(2), key: .string,
            value: .int64)
        let driver = try TestDriver(Topology { $0.stream(from: input).count(in: store).finalResults.showWindows() })
        #expect(try await driver.put("a", at: 7) + driver.put("b", at: 11) + driver.put("a", at: 9) == [])
        #expect(
            try await driver.windows(for: "a", in: store).map { [$0.window.startMs, $0.value] } == [[0, 2], [5, 2]])
        #expect(try await driver.windows(for: "a", in: store, from: time(10)).map(\.window.startMs) == [5])
        #expect(try await driver.put("b", at: 12) == ["a 0-10: 2"])
        // It is too late for the first of its two windows.
        try await driver.put("a", at: 8)
        #expect(try await driver.put("c", at: 17).sorted() == ["a 5-15: 3", "b 5-15: 2"])
    }

    @Test func aRecordMergesTheSessionsThatItConnects() async throws {
        let store = SessionStore("visits", gap: .milliseconds(5), grace: .milliseconds(10), key: .string, value: .int64)
        let driver = try TestDriver(
            Topology { builder in
                let sessions = builder.stream(from: input).count(in: store)
                sessions.changes.mapValues { $1.map(String.init) ?? "gone" }.showWindows()
                sessions.finalResults.mapValues { "final \($1)" }.showWindows()
            })
        #expect(try await driver.put("a", at: 0) + driver.put("a", at: 10) == ["a 0-0: 1", "a 10-10: 1"])
        #expect(try await driver.sessions(for: "a", in: store).map(\.window.endMs) == [0, 10])
        #expect(try await driver.put("a", at: 5) == ["a 0-0: gone", "a 10-10: gone", "a 0-10: 3"])
        #expect(try await driver.put("b", at: 25) == ["b 25-25: 1", "a 0-10: final 3"])
        #expect(try await driver.put("a", at: 9) == [])
    }

    @Test func anOuterJoinWaitsForMatchesUntilItsGraceIsOver() async throws {
        let store = JoinStore(
            "pairs", within: .milliseconds(10), grace: .milliseconds(5), key: .string, left: .int64, right: .int64)
        let driver = try TestDriver(
            Topology {
                $0.stream(from: input).outerJoin($0.stream(from: other), in: store) { "\($0 ?? 0)+\($1 ?? 0)" }.show()
            })
        #expect(try await driver.put("a", 1, at: 100) + driver.put("a", 2, at: 100) + driver.put("b", 3, at: 100) == [])
        #expect(try await driver.put("a", 4, at: 110, to: other) == ["a: 1+4", "a: 2+4"])
        #expect(try await driver.put("a", 5, at: 115, to: other) == [])
        #expect(try await driver.put("c", 6, at: 116, to: other) == ["b: 3+0"])
        #expect(try await driver.put("d", 7, at: 50) == ["d: 7+0"])
        #expect(driver.readLateRecords().map(\.key) == [Array("d".utf8)])
        // Its window has passed, but not its grace.
        #expect(try await driver.put("f", 9, at: 103) + driver.put("f", 1, at: 113, to: other) == ["f: 9+1"])
        #expect(try await driver.put("e", 8, at: 999) == ["a: 0+5", "c: 0+6"])
    }

    @Test(arguments: [TimerClock.eventTime, .wallClock]) func aTimerFiresOnceUnlessItIsMoved(clock: TimerClock)
        async throws
    {
        let driver = try TestDriver(
            Topology { builder in
                let alarms: RecordStream<String, Int64> = builder.stream(from: input).process(in: sums, clock: clock) {
                    value, context in
                    context.state = (context.state ?? 0) + value
                    context.timer = context.now + 10
                } onTimer: { context in
                    context.emit(context.state ?? 0)
                }
                alarms.show()
            })
        func pass(to seconds: Int64) async throws -> [String] {
            try await driver.advanceWallClock(by: .seconds(Double(seconds) - driver.wallClock.timeIntervalSince1970))
            return try await driver.put("tick", at: seconds * 1_000).filter { $0.hasPrefix("a") }
        }
        try await driver.put("a")
        #expect(try await pass(to: 9) + driver.put("a", at: 9_000) + pass(to: 18) == [])
        #expect(try await pass(to: 19) + pass(to: 99) == ["a: 2"])
    }

    @Test func aDeadLetterLeavesNoOtherTrace() async throws {
        let topology = Topology { builder in
            let changes = builder.stream(from: input).aggregate(in: sums, initial: 0) { $0 += $1 }.changes
            changes.mapValues { String(repeating: "x", count: Int($1 ?? 0)) }.write(to: output)
            changes.forEach { if $1 == 13 { throw Planned() } }
        }
        let driver = try TestDriver(topology, errorPolicy: .deadLetter(topic: "dead"))
        #expect(try await driver.put("a", 1) + driver.put("a", 12) + driver.put("a", 2 << 20) == ["a: x"])
        try await driver.write(ProducerRecord(topic: input.name, key: "a", value: "no number"))
        try await driver.write(
            ProducerRecord(topic: input.name, key: "a", value: String(repeating: "x", count: 1 << 20)))
        #expect(try await driver.put("a", 1) == ["a: xx"])
        let letters = driver.readRecords(of: "dead")
        #expect(letters.map { $0.headers[text: "__streams.errors.offset"] } == ["1", "2", "3", "4"])
        #expect(letters[2].value == Array("no number".utf8) && letters[3].value == [])

        let error = await #expect(throws: StreamsError.self) { try await TestDriver(topology).put("a", 13) }
        #expect(error?.code == .processing && error?.cause is Planned && error?.record?.offset == 0)
    }

    @Test func aTimerThatFailsDoesNotBlockTheRecordsBehindIt() async throws {
        let topology = Topology { builder in
            let results: RecordStream<String, Int64> = builder.stream(from: input).process(in: sums) { value, context in
                context.state = value
                context.timer = context.time
                context.emit(value)
            } onTimer: { context in
                context.timer = context.time
            }
            results.show()
        }
        let driver = try TestDriver(topology, errorPolicy: .deadLetter(topic: "dead"))
        #expect(try await driver.put("a") + driver.put("b") == ["a: 1", "b: 1"])
        #expect(driver.readRecords(of: "dead").count == 2)
    }

    @Test func eventTimeCanComeFromTheValue() async throws {
        let driver = try TestDriver(Topology { $0.stream(from: input).withEventTime { time($1) }.show() })
        try await driver.write(key: "a", value: 42, to: input)
        #expect(driver.readRecords(of: output.name).map(\.timestamp) == [time(42)])
        for value in [-1, Int64.max] { await #expect(throws: StreamsError.self) { try await driver.put("a", value) } }
    }

    @Test func aWrongTopologyIsExplained() {
        let endless = WindowStore("w", size: .seconds(1), advance: .zero, grace: .zero, key: .string, value: .int64)
        let cases: [(String, Topology)] = [
            ("reads no topic", Topology { _ in }),
            ("read twice", Topology { _ = [$0.stream(from: input), $0.stream(from: input)] }),
            ("call repartition", Topology { _ = $0.stream(from: input).map { ($0, $1) }.count(in: sums) }),
            ("two operators", Topology { _ = $0.stream(from: input).count(in: sums).changes.count(in: sums) }),
            (
                "meet the stream from which they come",
                Topology { builder in
                    let stream = builder.stream(from: input)
                    let counts = stream.repartition("keys", key: .string, value: .int64).count(in: sums)
                    stream.join(counts) { $1 }.show()
                }
            ),
            (
                "come by their timestamps",
                Topology { builder in
                    builder.stream(from: input).withEventTime { time($1) }.repartition(
                        "keys", key: .string, value: .int64
                    )
                    .merge(with: builder.stream(from: other)).count(in: sums)
                }
            ),
            ("advance of w", Topology { _ = $0.stream(from: input).count(in: endless) }),
            (
                "letters, digits",
                Topology { _ = $0.stream(from: input).repartition("a b", key: .string, value: .int64) }
            ),
        ]
        for (words, topology) in cases {
            let error = #expect(throws: StreamsError.self) { try TestDriver(topology) }
            #expect(error?.code == .invalidTopology && error?.description.contains(words) == true, "\(words)")
        }
    }
}
