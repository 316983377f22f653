import MartletBytes

/// Gives the brokers as many replicas each, and lets them lead as many partitions each.
extension BalancePlanner {
    private enum Counted {
        case replicas, leaders
    }

    /// What a move has to do for the partition's own topic.
    private enum TopicRule: CaseIterable {
        case makesItMoreEven, keepsItAsEven, none

        /// - Parameter surplus: how many more the source has of the topic than the target.
        func allows(surplus: Int) -> Bool {
            switch self {
            case .makesItMoreEven: surplus >= 2
            case .keepsItAsEven: surplus >= 1
            case .none: true
            }
        }
    }

    /// Counts are evened out if the highest and the lowest differ by more than this part of the mean.
    private static let countTolerance = 0.1

    mutating func evenReplicaCounts() { even(.replicas) }

    mutating func evenLeaderCounts() { even(.leaders) }

    /// Topics differ in their traffic, so the first passes take only moves that make a topic more even as well. The last pass
    /// also moves between brokers on the same side of the mean, which racks can make necessary.
    private mutating func even(_ counted: Counted) {
        let counts = placement.available.map { count(counted, on: $0) }
        guard let lowest = counts.min(), let highest = counts.max() else { return }
        let mean = Double(counts.reduce(0, +)) / Double(counts.count)
        guard Double(highest - lowest) > mean * BalancePlanner.countTolerance else { return }
        var topicCounts = TopicCounts()
        for index in placement.partitions.indices {
            for broker in holders(counted, of: index) { topicCounts[placement.partitions[index].id.topic, broker] += 1 }
        }
        for rule in TopicRule.allCases { pass(counted, topicRule: rule, across: mean, topicCounts: &topicCounts) }
        var hasChanged = true
        while hasChanged { hasChanged = pass(counted, topicRule: .none, across: nil, topicCounts: &topicCounts) }
    }

    /// Goes through the partitions, the smallest first, and hands each to the broker with the lowest count that can take it.
    ///
    /// - Parameter mean: if given, the source must be above it and the target below it.
    /// - Returns: whether anything has changed.
    @discardableResult
    private mutating func pass(
        _ counted: Counted, topicRule: TopicRule, across mean: Double?, topicCounts: inout TopicCounts
    )
        -> Bool
    {
        let trafficGoal = trafficLimits.goal
        var fewestFirst = brokersByCount(counted)
        var hasChanged = false
        for index in placement.partitions.indices where placement.isMovable(index) {
            let topic = placement.partitions[index].id.topic
            for source in holders(counted, of: index) where isAvailable(source) {
                let sourceCount = count(counted, on: source)
                if let mean, Double(sourceCount) <= mean { continue }
                let targets = fewestFirst.prefix { sourceCount - $0.count >= 2 && Double($0.count) < mean ?? .infinity }
                if targets.isEmpty { continue }
                // Racks of different sizes leave many targets that never qualify, so the cheapest test comes first.
                let forbiddenRacks = counted == .replicas ? placement.forbiddenRacks(for: index, leaving: source) : []
                let target = targets.first { target in
                    guard !forbiddenRacks.contains(target.rack) else { return false }
                    guard canHold(counted, of: index, broker: target.id) else { return false }
                    let surplus = topicCounts[topic, source] - topicCounts[topic, target.id]
                    guard topicRule.allows(surplus: surplus) else { return false }
                    return canHandOver(counted, of: index, from: source, to: target.id, trafficGoal: trafficGoal)
                }
                guard let target = target?.id else { continue }
                handOver(counted, of: index, from: source, to: target)
                topicCounts[topic, source] -= 1
                topicCounts[topic, target] += 1
                fewestFirst = brokersByCount(counted)
                hasChanged = true
            }
        }
        return hasChanged
    }

    /// Only a replica can lead, and a broker has at most one replica of a partition.
    private func canHold(_ counted: Counted, of index: Int, broker: NodeID) -> Bool {
        let hasReplica = placement.replicas[index].contains(broker)
        return counted == .leaders ? hasReplica : !hasReplica
    }

    /// Whether the target can take the partition's traffic and bytes.
    private func canHandOver(
        _ counted: Counted, of index: Int, from source: NodeID, to target: NodeID, trafficGoal: Int64
    ) -> Bool {
        let traffic = placement.partitions[index].traffic
        let movesTraffic = traffic > 0 && placement.replicas[index].first == source
        if movesTraffic, placement[target].traffic + traffic > trafficGoal { return false }
        return counted == .leaders || hasSpace(for: index, on: target, comingFrom: source)
    }

    private mutating func handOver(_ counted: Counted, of index: Int, from source: NodeID, to target: NodeID) {
        switch counted {
        case .leaders: placement.prefer(target, for: index, because: .init(kind: .leaderCount, broker: source))
        case .replicas:
            placement.move(index, from: source, to: target, because: .init(kind: .replicaCount, broker: source))
        }
    }

    private func holders(_ counted: Counted, of index: Int) -> ArraySlice<NodeID> {
        placement.replicas[index].prefix(counted == .leaders ? 1 : .max)
    }

    private func count(_ counted: Counted, on broker: NodeID) -> Int {
        counted == .leaders ? placement[broker].leaderCount : placement[broker].replicaCount
    }

    private func brokersByCount(_ counted: Counted) -> [(count: Int, id: NodeID, rack: Int)] {
        placement.available.map { (count: count(counted, on: $0), id: $0, rack: placement[$0].rack) }.sorted(by: <)
    }
}

/// A count for each topic and broker.
private struct TopicCounts {
    private var counts: [String: [NodeID: Int]] = [:]

    subscript(topic: String, broker: NodeID) -> Int {
        get { counts[topic]?[broker] ?? 0 }
        set { counts[topic, default: [:]][broker] = newValue }
    }
}
