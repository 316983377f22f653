/// Which sources' records can affect the processing of which others.
struct SourceGraph {
    /// For each source, all that can affect it, including itself.
    private var ancestors: [Set<Int>] = []

    mutating func addSource() { ancestors.append([ancestors.count]) }

    mutating func connect(_ earlier: Int, to later: Int) {
        let added = ancestors[earlier]
        for index in ancestors.indices where ancestors[index].contains(later) { ancestors[index].formUnion(added) }
    }

    func leads(from earlier: Int, to later: Int) -> Bool { ancestors[later].contains(earlier) }

    /// Whether each can affect the other, as the two sides of a merge do.
    func arePeers(_ first: Int, _ second: Int) -> Bool {
        leads(from: first, to: second) && leads(from: second, to: first)
    }

    /// Each comes after those that lead to it, except for its peers.
    func sorted(_ sources: some Sequence<Int>) -> [Int] {
        sources.sorted { (ancestors[$0].count, $0) < (ancestors[$1].count, $1) }
    }
}

/// The sources of a `Lane`, and those that it waits for. All are indices of the plan.
struct LanePlan {
    /// They are peers.
    let sources: [Int]
    /// Those of the same subtopology that lead to it, such as the tables of its joins.
    let earlierSources: [Int]
    /// Those that lead through a repartitioning to the `awaited` ones. Each comes after those that feed it.
    let upstream: [Int]
    /// False if it has a single input and nothing to wait for, or if no state depends on the order of its records.
    let needsBarriers: Bool

    /// Those whose ends a `Barrier` has.
    var awaited: [Int] { sources + earlierSources }
}
