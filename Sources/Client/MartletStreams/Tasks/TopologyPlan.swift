import MartletClient

/// Handles a record at some point of a topology. The timestamp is in milliseconds since 1970.
///
/// A handler must not have a capture list. Swift 6.3.1 compiles such a closure as `@concurrent`, so it would use its
/// stores outside the `Worker`, beside a query or a restoration. `StateDatabase.checkIsolation` traps then.
typealias RecordHandler<Key, Value> = (_ key: Key, _ value: Value, _ timestamp: Int64, _ task: StreamTask) async throws
    -> Void

/// A topology in the form that tasks run. Its closures are shared by all tasks, and find their state in the task.
///
/// Sources that meet in a join or a merge form a *subtopology*. Each partition of a subtopology is one task.
final class TopologyPlan {
    struct Source {
        let topic: String
        /// Nil for an input of the application.
        let repartitioning: Repartitioning?
        let process: (ConsumerRecord, StreamTask) async throws -> Void

        /// For a repartition topic, a source from which its records come.
        var upstream: Int? { repartitioning?.upstream }
    }

    struct StoreDefinition {
        let name: String
        let source: Int
        /// Nil for a store without the application's keys.
        var meaning: StoreMeaning?
        var clock = TimerClock.eventTime
        /// Whether the order of the due entries can show in a result. It is known once the topology is built.
        var hasDueResults: () -> Bool = { false }
        /// Is called once an hour, between two steps.
        var keepHouse: ((StreamTask) throws -> Void)?
        /// Handles an entry whose due time has come.
        var onDue: ((PartitionStore.Slot, StreamTask) async throws -> Void)?
    }

    /// The indices of its sources and stores.
    struct Subtopology {
        var sources: [Int] = []
        var stores: [Int] = []
        var lanes: [LanePlan] = []
    }

    /// Times after the year 9999 are refused, so that no sum of a time and a duration overflows.
    static let validTimestamps: Range<Int64> = 0..<253_402_300_800_000
    private static let longestDuration = Duration.seconds(100 * 365 * 86_400)

    let applicationID: String
    private(set) var sources: [Source] = []
    private(set) var stores: [StoreDefinition] = []
    /// For queries, by the index of the store.
    var timeWindows: [Int: TimeWindows] = [:]
    var canHaveLateRecords = false
    private(set) var graph = SourceGraph()
    /// Sources of the streams that are joined with a table.
    private(set) var joiningSources: [Int] = []
    /// For each source, the lowest source of its subtopology.
    private var subtopologyOfSource: [Int] = []
    private var firstProblem: String?

    init(applicationID: String, build: (TopologyPlan) -> Void) throws(StreamsError) {
        self.applicationID = applicationID
        check(name: applicationID)
        build(self)
        orderRepartitionings()
        require(!sources.isEmpty, "the topology reads no topic")
        if let firstProblem { throw StreamsError(.invalidTopology, firstProblem) }
    }

    var lateTopic: String { "\(applicationID)-late" }

    static func changelogName(of store: String, applicationID: String) -> String {
        "\(applicationID)-\(store)-changelog"
    }

    func changelogName(ofStore index: Int) -> String {
        Self.changelogName(of: stores[index].name, applicationID: applicationID)
    }

    var subtopologies: [Subtopology] {
        var byFirstSource: [Int: Subtopology] = [:]
        for index in sources.indices {
            byFirstSource[subtopologyOfSource[index], default: Subtopology()].sources.append(index)
        }
        for (index, store) in stores.enumerated() {
            byFirstSource[subtopologyOfSource[store.source]]?.stores.append(index)
        }
        for (first, subtopology) in byFirstSource { byFirstSource[first]?.lanes = lanes(of: subtopology.sources) }
        return byFirstSource.sorted { $0.key < $1.key }.map(\.value)
    }

    // MARK: Building

    /// Returns the source's index.
    func add(_ source: Source) -> Int {
        require(
            !sources.contains { $0.topic == source.topic },
            "topic \(source.topic) is read twice: use the same stream in both places")
        subtopologyOfSource.append(sources.count)
        graph.addSource()
        if let upstream = source.upstream { graph.connect(upstream, to: sources.count) }
        sources.append(source)
        return sources.count - 1
    }

    /// Returns the store's index.
    func add(_ store: StoreDefinition) -> Int {
        require(!stores.contains { $0.name == store.name }, "two operators use the store \(store.name)")
        stores.append(store)
        return stores.count - 1
    }

    func onDueEntry(
        in store: Int, by clock: TimerClock = .eventTime, hasResults: @escaping () -> Bool,
        _ handler: @escaping (PartitionStore.Slot, StreamTask) async throws -> Void
    ) {
        stores[store].clock = clock
        stores[store].hasDueResults = hasResults
        stores[store].onDue = handler
    }

    func onHousekeeping(of store: Int, _ handler: @escaping (StreamTask) throws -> Void) {
        stores[store].keepHouse = handler
    }

    /// Notes that the records of two sources meet in a merge, or in a join of two streams.
    func merge(_ first: Int, _ second: Int) {
        graph.connect(first, to: second)
        graph.connect(second, to: first)
        putIntoOneSubtopology(first, second)
    }

    /// Notes that the records of one source look up a table that comes from another.
    func join(stream: Int, table: Int) {
        graph.connect(table, to: stream)
        joiningSources.append(stream)
        canHaveLateRecords = true
        putIntoOneSubtopology(stream, table)
    }

    private func putIntoOneSubtopology(_ first: Int, _ second: Int) {
        let connected = [subtopologyOfSource[first], subtopologyOfSource[second]]
        subtopologyOfSource = subtopologyOfSource.map { connected.contains($0) ? min(connected[0], connected[1]) : $0 }
    }

    /// Checks a duration, and returns it in milliseconds. After a problem it returns a harmless value.
    func milliseconds(_ duration: Duration, of what: String, minimum: Duration = .zero) -> Int64 {
        let isValid = (minimum...Self.longestDuration).contains(duration)
        require(isValid, "\(what) must be between \(minimum) and 100 years")
        return isValid ? Int64(duration.attoseconds / 1_000_000_000_000_000) : 1
    }

    func check(name: String) {
        let isValid = name.utf8.count <= 100 && name.wholeMatch(of: /[a-zA-Z0-9._-]+/) != nil
        require(isValid, "the name \"\(name)\" must have 1 to 100 letters, digits, dots, underscores or hyphens")
    }

    /// Building does not throw, so that a topology reads as one expression. The first problem is thrown at its end.
    func require(_ condition: Bool, _ problem: @autoclosure () -> String) {
        if !condition { reject(because: problem()) }
    }

    func reject(because problem: String) {
        if firstProblem == nil { firstProblem = problem }
    }
}
