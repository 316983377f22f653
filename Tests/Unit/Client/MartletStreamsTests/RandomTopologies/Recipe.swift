import FoundationEssentials
import MartletBytes
import MartletClient
import MartletStreams

/// A random topology. `PlainComputation` says what its results have to be.
///
/// It reads `main`, and perhaps `other` and `table`. The last three digits of a value are the number of its input record. They
/// decide the filters and the new keys, and the higher digits gather what the operators compute.
struct Recipe {
    enum Step {
        case filter
        case changeKey
        /// An aggregation whose results depend on the order of the records.
        case fold
        case joinTable
        case mergeOther
        /// The final results of windows, repartitioned by their plain keys.
        case closeWindows
    }

    enum Ending: CaseIterable { case write, windows, sessions, timers, joinOther }

    static let main = Topic("main", key: .string, value: .int64)
    static let other = Topic("other", key: .string, value: .int64)
    static let table = Topic("table", key: .string, value: .optional(.int64))
    static let output = Topic("output", key: .string, value: .string)
    static let keyCount: Int64 = 4
    /// Of windows and joins, and also the history of the table. All times are in milliseconds.
    static let grace: Int64 = 30

    var steps: [Step] = []
    let ending: Ending
    let partitionCount: Int
    let repartitionsTable: Bool
    let repartitionsOther: Bool
    /// Of windows. It is also the gap of sessions, the delay of timers, and the window of a join.
    let size: Int64
    let advance: Int64

    init(using generator: inout SeededGenerator) {
        ending = Ending.allCases.randomElement(using: &generator) ?? .write
        partitionCount = .random(in: 1...3, using: &generator)
        repartitionsTable = .random(using: &generator)
        repartitionsOther = .random(using: &generator)
        size = .random(in: 8...40, using: &generator)
        advance = Bool.random(using: &generator) ? size : size / 2
        var choices: [Step] = [.filter, .changeKey, .changeKey, .changeKey, .fold, .joinTable, .joinTable]
        if ending != .joinOther { choices.append(.mergeOther) }
        if ending == .write || ending == .timers { choices.append(.closeWindows) }
        steps = Array(choices.shuffled(using: &generator).prefix(.random(in: 1...4, using: &generator)))
    }

    var dependsOnOrder: Bool { ending == .timers || steps.contains(.fold) || steps.contains(.closeWindows) }

    var inputs: Set<String> {
        var names: Set = [Self.main.name]
        if steps.contains(.joinTable) { names.insert(Self.table.name) }
        if steps.contains(.mergeOther) || ending == .joinOther { names.insert(Self.other.name) }
        return names
    }

    // MARK: The functions of the operators

    static func passes(_ value: Int64) -> Bool { value % 5 != 0 }

    static func newKey(for key: String, value: Int64) -> String { "\(((Int64(key) ?? 0) + value % 1_000) % keyCount)" }

    /// It keeps the number of `value`.
    static func mix(_ value: Int64, with other: Int64?) -> Int64 {
        (value / 1_000 * 31 + (other ?? 7) * 17) % 1_000_003 * 1_000 + value % 1_000
    }

    // MARK: The topology

    private typealias Numbers = RecordStream<String, Int64>

    var topology: Topology {
        Topology { builder in
            var stream = builder.stream(from: Self.main)
            let table = steps.contains(.joinTable) ? makeTable(builder) : nil
            for (number, step) in steps.enumerated() {
                stream = add(step, named: "step\(number)", to: stream, table: table, builder: builder)
            }
            addEnding(to: stream, builder: builder).write(to: Self.output)
        }
    }

    private func makeTable(_ builder: TopologyBuilder) -> Table<String, Int64> {
        var rows = builder.stream(from: Self.table)
        if repartitionsTable { rows = rows.repartition("rows", key: .string, value: .optional(.int64)) }
        return rows.table(in: Store("table", history: .milliseconds(Self.grace), key: .string, value: .int64))
    }

    private func makeOther(_ builder: TopologyBuilder) -> Numbers {
        let other = builder.stream(from: Self.other)
        return repartitionsOther ? other.repartition("other", key: .string, value: .int64) : other
    }

    private func sumWindows(of stream: Numbers, named name: String) -> RecordStream<Windowed<String>, Int64> {
        let store = WindowStore(
            name, size: .milliseconds(size), advance: .milliseconds(advance), grace: .milliseconds(Self.grace),
            key: .string, value: .int64)
        return stream.aggregate(in: store, initial: 0) { $0 += $1 }.finalResults
    }

    private func add(
        _ step: Step, named name: String, to stream: Numbers, table: Table<String, Int64>?, builder: TopologyBuilder
    ) -> Numbers {
        switch step {
        case .filter:
            return stream.filter { _, value in Self.passes(value) }
        case .changeKey:
            return stream.map { (Self.newKey(for: $0, value: $1), $1) }.repartition(name, key: .string, value: .int64)
        case .fold:
            let folded = stream.aggregate(in: Store(name, key: .string, value: .int64), initial: 0) {
                $0 = Self.mix($1, with: $0)
            }
            return folded.changes.mapValues { _, value in value ?? 0 }
        case .joinTable:
            return table.map { stream.leftJoin($0) { Self.mix($0, with: $1) } } ?? stream
        case .mergeOther:
            return stream.merge(with: makeOther(builder))
        case .closeWindows:
            return sumWindows(of: stream, named: name).map { (Self.newKey(for: $0.key, value: $1), $1) }
                .repartition(name, key: .string, value: .int64)
        }
    }

    private func addEnding(to stream: Numbers, builder: TopologyBuilder) -> RecordStream<String, String> {
        let grace = Duration.milliseconds(Self.grace)
        switch ending {
        case .write:
            return stream.mapValues { _, value in "\(value)" }
        case .windows:
            return sumWindows(of: stream, named: "ending").map { ($0.key, "\($0.startMs) \($1)") }
        case .sessions:
            let store = SessionStore("ending", gap: .milliseconds(size), grace: grace, key: .string, value: .int64)
            return stream.aggregate(in: store, initial: 0, update: { $0 += $1 }, merge: { $0 += $1 })
                .finalResults.map { ($0.key, "\($0.startMs) \($1)") }
        case .timers:
            return stream.process(in: Store("ending", key: .string, value: .int64)) { value, context in
                context.state = Self.mix(value, with: context.state)
                context.timer = context.time + Double(size) / 1_000
            } onTimer: { context in
                context.emit("\(context.state ?? 0)")
                context.state = nil
            }
        case .joinOther:
            let store = JoinStore(
                "ending", within: .milliseconds(size), grace: grace, key: .string, left: .int64, right: .int64)
            return stream.leftJoin(makeOther(builder), in: store) { "\($0) \($1 ?? -1)" }
        }
    }
}
