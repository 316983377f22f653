import MartletBytes

/// Gives members as equal numbers of partitions as their subscriptions allow. Other partitions stay with their members.
enum UniformAssignor {
    static let name: Name = "uniform"

    static func assign(_ input: AssignmentInput) -> [Name: PartitionSet] {
        guard !input.members.isEmpty else { return [:] }
        return input.isHomogeneous ? assignHomogeneous(input) : assignHeterogeneous(input)
    }

    /// For members with equal subscriptions. All get the same number of partitions; if some are left over, the members
    /// that have the most get one more each.
    private static func assignHomogeneous(_ input: AssignmentInput) -> [Name: PartitionSet] {
        let total = input.partitionCounts.values.reduce(0) { $0 + Int($1) }
        let share = total / input.members.count
        let longer = total % input.members.count
        var given = input.kept()
        let byCount = given.indices.sorted { (-given[$0].count, $0) < (-given[$1].count, $1) }
        var quotas = [Int](repeating: share, count: given.count)
        for index in byCount.prefix(longer) { quotas[index] += 1 }

        for index in given.indices { given[index].removeLast(max(given[index].count - quotas[index], 0)) }
        var open = unassigned(in: input, given: given)[...]
        for index in given.indices {
            let missing = open.prefix(quotas[index] - given[index].count)
            given[index] += missing
            open = open.dropFirst(missing.count)
        }
        return input.targets(given)
    }

    /// The partitions that no member has, by topic and partition.
    static func unassigned(in input: AssignmentInput, given: [[TopicIDPartition]]) -> [TopicIDPartition] {
        let taken = Set(given.joined())
        return input.orderedTopics.flatMap { topic in
            (0..<(input.partitionCounts[topic] ?? 0)).lazy.map { TopicIDPartition(topicID: topic, partition: $0) }
                .filter { !taken.contains($0) }
        }
    }
}
