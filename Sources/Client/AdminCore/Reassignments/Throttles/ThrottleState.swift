import MartletBytes

/// The throttles and moves of a cluster. It decides what the beginning and the end of a move change, and does no I/O.
struct ThrottleState {
    struct Broker: Equatable {
        /// The bytes per second that are set for this broker at run time.
        var rates: [ThrottleSide: Int64] = [:]
        /// nil unless a move has set the rates.
        var backup: ThrottleBackup?

        /// The rates without the moves. If somebody has changed a rate during a move, the new value counts.
        var ownRates: [ThrottleSide: Int64] {
            guard let backup else { return rates }
            var own = rates
            for side in ThrottleSide.allCases where backup.moveRate == nil || rates[side] == backup.moveRate {
                own[side] = backup.rates[side]
            }
            return own
        }
    }

    /// One of a topic's two lists of throttled replicas.
    struct List: Hashable {
        let topic: String
        let side: ThrottleSide
    }

    enum Change: Equatable {
        case set(broker: Int32, to: Broker)
        case append(entries: [String], to: List)
        case subtract(entries: [String], from: List)
        case delete(List)
    }

    /// The brokers in question that could be asked.
    var brokers: [Int32: Broker] = [:]
    /// The entries of the topics in question, and of all topics that move.
    var lists: [List: Set<String>] = [:]
    /// All replicas of the partitions that move.
    var moving: [TopicPartition: [Int32]] = [:]

    /// Those of these replicas that are throttled by an entry which no move has added.
    func foreignEntries(among replicas: [TopicPartition: [Int32]]) -> Set<ThrottledReplica> {
        Set(listed(among: replicas).filter { moving[$0.partition] == nil || brokers[$0.broker]?.backup == nil })
    }

    /// The changes that throttle replicas. The brokers come first, so that no entry is without a backup.
    ///
    /// - Parameters:
    ///   - own: the partitions whose rate may rise. A broker has one rate, so with other throttled moves the lowest applies.
    ///   - foreign: the entries that stay afterwards.
    func changes(
        toThrottle replicas: [ThrottledReplica], bytesPerSecond: Int64, own: Set<TopicPartition>,
        keeping foreign: Set<ThrottledReplica>
    ) -> [Change] {
        let shared = brokersOfThrottledMoves(except: own)
        let involved = Set(replicas.map(\.broker))
        var changes: [Change] = []
        for (id, broker) in brokers.sorted(by: { $0.key < $1.key }) where involved.contains(id) {
            let rate = shared.contains(id) ? broker.rates.values.reduce(bytesPerSecond, min) : bytesPerSecond
            let kept = foreign.filter { $0.broker == id }.union(broker.backup?.replicas ?? [])
            let backup = ThrottleBackup(moveRate: rate, rates: broker.ownRates, replicas: kept)
            let throttled = Broker(rates: [.leader: rate, .follower: rate], backup: backup)
            if throttled != broker { changes.append(.set(broker: id, to: throttled)) }
        }
        let missing = replicas.filter { brokers[$0.broker] != nil && !isThrottled($0) }
        return changes + byList(missing).map { Change.append(entries: $0.entries, to: $0.list) }
    }

    /// The changes that remove what moves have added for these replicas, unless they still move. A broker gets its own rates
    /// back when no throttled move needs it any more.
    func changes(toRelease replicas: [TopicPartition: [Int32]]) -> [Change] {
        let added = listed(among: replicas).filter { moving[$0.partition] == nil && isAddedByMove($0) }
        var changes = byList(added).map { list, entries -> Change in
            lists[list] == Set(entries) ? .delete(list) : .subtract(entries: entries, from: list)
        }
        let needed = brokersOfThrottledMoves(except: [])
        for (id, broker) in brokers.sorted(by: { $0.key < $1.key }) where broker.backup != nil && !needed.contains(id) {
            changes.append(.set(broker: id, to: Broker(rates: broker.ownRates)))
        }
        return changes
    }

    private func isAddedByMove(_ replica: ThrottledReplica) -> Bool {
        // The backup of a dead broker cannot be read, but the others show whether the move had a throttle.
        guard let broker = brokers[replica.broker] else { return brokers.values.contains { $0.backup != nil } }
        return broker.backup?.replicas.contains(replica) == false
    }

    func brokersOfThrottledMoves(except partitions: Set<TopicPartition>) -> Set<Int32> {
        Set(bothSides(of: moving).filter { !partitions.contains($0.partition) && isThrottled($0) }.map(\.broker))
    }

    private func isThrottled(_ replica: ThrottledReplica) -> Bool {
        lists[replica.list]?.isDisjoint(with: ["*", replica.entry]) == false
    }

    private func listed(among replicas: [TopicPartition: [Int32]]) -> [ThrottledReplica] {
        bothSides(of: replicas).filter { lists[$0.list]?.contains($0.entry) == true }
    }

    private func bothSides(of replicas: [TopicPartition: [Int32]]) -> [ThrottledReplica] {
        ThrottleSide.allCases.flatMap { side in
            replicas.flatMap { partition, brokers in
                brokers.map { ThrottledReplica(side: side, partition: partition, broker: $0) }
            }
        }
    }

    private func byList(_ replicas: [ThrottledReplica]) -> [(list: List, entries: [String])] {
        let groups = Dictionary(grouping: replicas, by: \.list).map {
            (list: $0.key, entries: $0.value.map(\.entry).sorted())
        }
        return groups.sorted { ($0.list.topic, $0.list.side.rawValue) < ($1.list.topic, $1.list.side.rawValue) }
    }
}

extension ThrottledReplica {
    fileprivate var list: ThrottleState.List { ThrottleState.List(topic: partition.topic, side: side) }
}
