import MartletBytes

/// How the leader of a classic group divides the partitions. The raw value is the assignor's name in JoinGroup, on which
/// all members have to agree. None of them looks at racks.
public enum ClassicAssignor: String, Sendable {
    /// Each member that reads a topic gets a run of its partitions. The first members get one more if that is necessary.
    case range
    /// The partitions of all topics are dealt to the members in turn.
    case roundRobin = "roundrobin"
    /// Members keep their partitions as far as the balance allows, and go on reading them during a rebalance (KIP-429).
    case cooperativeSticky = "cooperative-sticky"

    struct Member: Equatable {
        let id: Name
        let instanceID: Name?
        let topics: Set<String>
        /// What the member still reads, and the generation in which it got that.
        var owned: [TopicPartition] = []
        var generation: Int32 = -1
    }

    typealias Assignment = [Name: [TopicPartition]]

    /// - Parameter partitionCounts: of the topics that exist. Other topics are left out.
    /// - Returns: the partitions of every member.
    func assign(_ members: [Member], partitionCounts: [String: Int]) -> Assignment {
        let ordered = members.sorted(by: Self.isBefore)
        let partitions = Set(members.flatMap(\.topics)).sorted().flatMap { topic in
            (0..<Int32(clamping: partitionCounts[topic] ?? 0)).map { TopicPartition(topic: topic, partition: $0) }
        }
        let owners =
            switch self {
            case .range: Self.rangeOwners(of: partitions, among: ordered)
            case .roundRobin: Self.roundRobinOwners(of: partitions, among: ordered)
            case .cooperativeSticky: StickyAssignment(of: partitions, among: ordered).ownersInThisRound
            }
        var assignment = Assignment(ordered.map { ($0.id, []) }, uniquingKeysWith: { first, _ in first })
        for partition in partitions {
            if let owner = owners[partition] { assignment[ordered[owner].id]?.append(partition) }
        }
        return assignment
    }

    /// Returns the index of each partition's member.
    private static func rangeOwners(of partitions: [TopicPartition], among members: [Member]) -> [TopicPartition: Int] {
        var owners: [TopicPartition: Int] = [:]
        for (topic, ofTopic) in Dictionary(grouping: partitions, by: \.topic) {
            let readers = members.indices.filter { members[$0].topics.contains(topic) }
            let (share, remainder) = ofTopic.count.quotientAndRemainder(dividingBy: readers.count)
            var rest = ofTopic[...]
            for (rank, reader) in readers.enumerated() {
                let count = rank < remainder ? share + 1 : share
                for partition in rest.prefix(count) { owners[partition] = reader }
                rest.removeFirst(count)
            }
        }
        return owners
    }

    private static func roundRobinOwners(of partitions: [TopicPartition], among members: [Member])
        -> [TopicPartition: Int]
    {
        var owners: [TopicPartition: Int] = [:]
        var next = 0
        for partition in partitions {
            while !members[next].topics.contains(partition.topic) { next = (next + 1) % members.count }
            owners[partition] = next
            next = (next + 1) % members.count
        }
        return owners
    }

    /// Static members come first, and keep their places when they come back with another id.
    private static func isBefore(_ left: Member, _ right: Member) -> Bool {
        switch (left.instanceID, right.instanceID) {
        case (let left?, let right?): left < right
        case (.some, nil): true
        case (nil, .some): false
        case (nil, nil): left.id < right.id
        }
    }
}
