import MartletBytes

/// Evens out the traffic of the leaders.
extension BalancePlanner {
    /// Amounts of one broker's traffic, in bytes per second.
    struct TrafficLimits {
        /// A broker with more is relieved.
        let limit: Int64
        /// It is relieved down to this, and no other goal gives a broker more.
        let goal: Int64
        /// A move that takes its target beyond the goal must leave it this far below where its source was.
        let smallestGain: Int64
    }

    /// Differences below this many bytes per second are not worth a move.
    private static let negligibleTraffic: Int64 = 16 << 10

    var trafficLimits: TrafficLimits {
        let total = placement.available.reduce(0) { $0 + placement[$1].traffic }
        let mean = total / Int64(max(placement.available.count, 1))
        let step = max(mean / 20, BalancePlanner.negligibleTraffic)
        return TrafficLimits(limit: mean + 3 * step, goal: mean + step, smallestGain: step)
    }

    /// Changes leaders first, which copies nothing. Replicas move only from a broker that stays above the limit.
    mutating func evenTraffic() {
        let limits = trafficLimits
        let active = placement.partitions.indices.filter {
            placement.partitions[$0].traffic > 0 && placement.isMovable($0)
        }
        let busiestFirst = active.sorted { placement.partitions[$0].traffic > placement.partitions[$1].traffic }
        var hasChanged = true
        while hasChanged {
            hasChanged = shedTraffic(of: busiestFirst, limits: limits, movesReplicas: false)
            if !hasChanged { hasChanged = shedTraffic(of: busiestFirst, limits: limits, movesReplicas: true) }
        }
    }

    /// Relieves the brokers above the limit: first by moves that keep their targets within the goal, and then by others.
    ///
    /// Each move lowers the sum of the squares of the brokers' traffic, so repeated calls come to an end.
    ///
    /// - Returns: whether anything has changed.
    private mutating func shedTraffic(of partitions: [Int], limits: TrafficLimits, movesReplicas: Bool) -> Bool {
        let overloaded = Set(placement.available.filter { placement[$0].traffic > limits.limit })
        var hasChanged = false
        for staysWithinGoal in [true, false] where !overloaded.isEmpty {
            for index in partitions {
                guard let source = placement.replicas[index].first, overloaded.contains(source) else { continue }
                let sourceTraffic = placement[source].traffic
                guard sourceTraffic > (staysWithinGoal && !movesReplicas ? limits.goal : limits.limit) else { continue }
                guard let target = leastBusyTarget(for: index, from: source, movesReplica: movesReplicas) else {
                    continue
                }
                let most = staysWithinGoal ? limits.goal : sourceTraffic - limits.smallestGain
                guard placement[target].traffic + placement.partitions[index].traffic <= most else { continue }
                let reason = BalancePlan.Reason(kind: .traffic, broker: source)
                if movesReplicas {
                    placement.move(index, from: source, to: target, because: reason)
                } else {
                    placement.prefer(target, for: index, because: reason)
                }
                hasChanged = true
            }
        }
        return hasChanged
    }

    private func leastBusyTarget(for index: Int, from source: NodeID, movesReplica: Bool) -> NodeID? {
        let targets =
            if movesReplica {
                placement.available.filter {
                    placement.keepsRacks(index, replacing: source, by: $0)
                        && hasSpace(for: index, on: $0, comingFrom: source)
                }
            } else {
                placement.replicas[index].dropFirst().filter(isAvailable)
            }
        return targets.min { placement[$0].traffic < placement[$1].traffic }
    }
}
