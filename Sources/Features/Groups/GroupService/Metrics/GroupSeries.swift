import MartletBytes
import MartletConfiguration
import MartletGroupCoordinator
import MartletLogStorage
import MartletPartitions

/// The metrics of one shard's groups.
struct GroupsReport: Sendable {
    var counts = GroupCounts()
    /// The groups that have series of their own.
    var groups: [MeasuredGroup] = []
    var withoutSeries = 0
}

/// Where a log begins and ends.
struct LogBounds: Sendable {
    let topic: UUID
    let start: Int64
    let ends: LogEnds
}

/// Chooses which groups of a shard have series of their own, so that the number of series is limited. A group that was
/// chosen keeps its series as long as it exists.
struct GroupSeries {
    private let maximumGroups: Int
    private let maximumOffsets: Int
    /// The chosen groups, in the order in which they were chosen.
    private var admitted: [(partition: Int32, name: Name)] = []
    private var names: Set<Name> = []

    /// - Parameter maximumOffsets: limits the partitions of all groups together. A group with more partitions than are
    ///   left of this limit has no series.
    init(maximumGroups: Int, maximumOffsets: Int) {
        self.maximumGroups = maximumGroups
        self.maximumOffsets = maximumOffsets
    }

    /// Groups are spread over the shards, so each shard gets an equal share of the limits.
    init(_ configuration: BrokerConfiguration.Observability, shardCount: Int) {
        func share(_ all: Int) -> Int { (all + shardCount - 1) / shardCount }
        self.init(
            maximumGroups: share(configuration.maximumGroupSeries),
            maximumOffsets: share(configuration.maximumPartitionSeries))
    }

    /// - Parameter machines: the group coordinators' state, by partition.
    mutating func report(_ machines: [Int32: GroupMachine]) -> GroupsReport {
        admit(machines)
        var report = GroupsReport()
        var total = 0
        for machine in machines.values {
            let counts = machine.counts
            report.counts.add(counts)
            total += counts.groups
        }
        var remaining = maximumOffsets
        for (partition, name) in admitted {
            guard let machine = machines[partition] else { continue }
            guard machine.offsetCount(of: name) <= remaining, let group = machine.measure(name),
                group.partitions.count <= remaining
            else { continue }
            remaining -= group.partitions.count
            report.groups.append(group)
        }
        report.withoutSeries = total - report.groups.count
        return report
    }

    private mutating func admit(_ machines: [Int32: GroupMachine]) {
        admitted.removeAll { group in
            guard machines[group.partition]?.has(group.name) != true else { return false }
            names.remove(group.name)
            return true
        }
        for (partition, machine) in machines.sorted(by: { $0.key < $1.key }) {
            for name in machine.groupNames {
                guard admitted.count < maximumGroups else { return }
                if names.insert(name).inserted { admitted.append((partition, name)) }
            }
        }
    }
}

extension GroupCounts {
    var groups: Int { classic.values.reduce(0, +) + modern.values.flatMap(\.values).reduce(0, +) }

    mutating func add(_ other: GroupCounts) {
        classic.merge(other.classic, uniquingKeysWith: +)
        modern.merge(other.modern) { $0.merging($1, uniquingKeysWith: +) }
        offsets += other.offsets
    }
}
