import MartletBytes
import MartletCollections

/// For members with different subscriptions. Each partition without a member goes to the subscriber that has the
/// fewest. Then single partitions move between members as long as that makes their numbers more equal.
extension UniformAssignor {
    static func assignHeterogeneous(_ input: AssignmentInput) -> [Name: PartitionSet] {
        var balance = Balance(input)
        let open = Dictionary(grouping: unassigned(in: input, given: balance.given), by: \.topicID)
        // Topics with few subscribers come first, since topics with many subscribers can even out the differences.
        let topics = input.orderedTopics.sorted {
            (balance.readers[$0]?.count ?? 0, $0) < (balance.readers[$1]?.count ?? 0, $1)
        }
        for topic in topics { balance.hand(out: open[topic] ?? [], of: topic) }
        var isMoving = true
        while isMoving {
            isMoving = false
            for topic in topics {
                let hasMoved = balance.level(topic)
                if hasMoved { isMoving = true }
            }
        }
        return input.targets(balance.given)
    }
}

/// The partitions of each member and the subscribers of each topic. A member is known by its index.
private struct Balance {
    var given: [[TopicIDPartition]]
    let readers: [UUID: [Int]]

    init(_ input: AssignmentInput) {
        given = input.kept()
        // The indexes are collected in arrays: a dictionary look-up for each subscriber of each topic would take most
        // of the time.
        let topics = input.orderedTopics
        let numbers = Dictionary(uniqueKeysWithValues: topics.enumerated().map { ($1, $0) })
        var readersByTopic = [[Int]](repeating: [], count: topics.count)
        var last: Set<UUID> = []
        var lastNumbers: [Int] = []
        for (memberIndex, member) in input.members.enumerated() {
            if member.topics != last {
                last = member.topics
                lastNumbers = member.topics.compactMap { numbers[$0] }
            }
            for number in lastNumbers { readersByTopic[number].append(memberIndex) }
        }
        readers = Dictionary(uniqueKeysWithValues: zip(topics, readersByTopic))
    }

    mutating func hand(out partitions: [TopicIDPartition], of topic: UUID) {
        guard !partitions.isEmpty else { return }
        var poorest = LoadHeap((readers[topic] ?? []).map { ($0, given[$0].count) })
        for partition in partitions {
            guard let memberIndex = poorest.pop(by: { given[$0].count }) else { return }
            given[memberIndex].append(partition)
            poorest.push(memberIndex: memberIndex, load: given[memberIndex].count)
        }
    }

    /// Moves partitions of a topic from the members with the most partitions to those with the fewest.
    ///
    /// - Returns: Whether a partition was moved. Each move lowers the sum of the squares of the members' partition
    ///   counts, so repeated calls come to an end.
    mutating func level(_ topic: UUID) -> Bool {
        let readers = readers[topic] ?? []
        guard let least = readers.map({ given[$0].count }).min() else { return false }
        // The heap returns the lowest load first. Negated counts make that the member with the most partitions.
        var richest = LoadHeap(
            readers.filter { memberIndex in
                given[memberIndex].count > least + 1 && given[memberIndex].contains { $0.topicID == topic }
            }.map { ($0, -given[$0].count) })
        guard !richest.isEmpty else { return false }
        var poorest = LoadHeap(readers.map { ($0, given[$0].count) })
        var hasMoved = false
        while let from = richest.pop(by: { -given[$0].count }), let to = poorest.pop(by: { given[$0].count }) {
            guard given[from].count - given[to].count > 1 else { break }
            if let index = given[from].lastIndex(where: { $0.topicID == topic }) {
                given[to].append(given[from].remove(at: index))
                hasMoved = true
                richest.push(memberIndex: from, load: -given[from].count)
            }
            poorest.push(memberIndex: to, load: given[to].count)
        }
        return hasMoved
    }
}

/// A heap of members, the lowest load first. Loads may change after a member was pushed: `pop` corrects an outdated
/// entry when it meets one.
private struct LoadHeap {
    /// Among members with the same load, the one with the lowest index comes first.
    private struct Rank: Comparable {
        let load: Int
        let member: Int

        static func < (left: Rank, right: Rank) -> Bool { (left.load, left.member) < (right.load, right.member) }
    }

    private var entries = Heap<Rank, Int>()

    var isEmpty: Bool { entries.isEmpty }

    init(_ members: [(memberIndex: Int, load: Int)]) {
        for member in members { push(memberIndex: member.memberIndex, load: member.load) }
    }

    mutating func push(memberIndex: Int, load: Int) {
        entries.insert(memberIndex, key: Rank(load: load, member: memberIndex))
    }

    /// Removes and returns the member with the lowest load, which `load` computes.
    mutating func pop(by load: (Int) -> Int) -> Int? {
        while let (rank, member) = entries.popMin() {
            let current = load(member)
            if current == rank.load { return member }
            push(memberIndex: member, load: current)
        }
        return nil
    }
}
