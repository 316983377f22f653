import MartletBytes

/// Gives each member of a share group at least one partition of each of its topics, and all partitions of a topic the same
/// number of members. Members keep their partitions where that allows it.
enum ShareAssignor {
    static let name: Name = "simple"

    static func assign(_ input: AssignmentInput) -> [Name: PartitionSet] {
        var targets: [Name: PartitionSet] = [:]
        for (topic, count) in input.partitionCounts {
            let members = input.members.filter { $0.topics.contains(topic) }
            for (member, partitions) in zip(members, divide(count, last: members.map { $0.last[topic] ?? [] })) {
                targets[member.id, default: [:]][topic] = partitions
            }
        }
        return targets
    }

    private static func divide(_ count: Int32, last: [Set<Int32>]) -> [Set<Int32>] {
        let membersEach = (last.count + Int(count) - 1) / Int(count)
        let quota = membersEach * Int(count) / max(last.count, 1)
        var vacancies = [Int](repeating: membersEach, count: Int(count))
        var given = last.map { last in
            let kept = last.sorted().filter { (0..<count).contains($0) && vacancies[Int($0)] > 0 }.prefix(quota)
            for partition in kept { vacancies[Int(partition)] -= 1 }
            return Set(kept)
        }
        for partition in 0..<count {
            func cost(_ member: Int) -> Int { 2 * given[member].count + (last[member].contains(partition) ? 0 : 1) }
            for _ in 0..<vacancies[Int(partition)] {
                let candidates = given.indices.filter { !given[$0].contains(partition) }
                if let member = candidates.min(by: { cost($0) < cost($1) }) { given[member].insert(partition) }
            }
        }
        return given
    }
}
