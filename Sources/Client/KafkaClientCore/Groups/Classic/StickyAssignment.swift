import MartletBytes

/// The assignor `cooperative-sticky`. Members are known by their index.
///
/// It starts from what the members own, gives the other partitions to the members with the fewest, and then moves
/// partitions until no move improves the balance.
struct StickyAssignment {
    private let members: [ClassicAssignor.Member]
    /// The member that reads each partition now.
    private var currentOwners: [TopicPartition: Int] = [:]
    /// The partitions of each member. Those that it reads already come first, so they are the last to move.
    private var targets: [[TopicPartition]]

    init(of partitions: [TopicPartition], among members: [ClassicAssignor.Member]) {
        self.members = members
        targets = Array(repeating: [], count: members.count)
        // A member that has missed a rebalance may claim what another one got since. The newer claim counts.
        for index in members.indices.sorted(by: { members[$0].generation < members[$1].generation }) {
            for partition in members[index].owned { currentOwners[partition] = index }
        }
        var unowned: [TopicPartition] = []
        for partition in partitions {
            if let owner = currentOwners[partition], members[owner].topics.contains(partition.topic) {
                targets[owner].append(partition)
            } else {
                unowned.append(partition)
            }
        }
        for partition in unowned {
            if let member = leastLoadedReader(of: partition.topic) { targets[member].append(partition) }
        }
        while moveOnePartition() {}
    }

    /// A partition that changes its owner goes to nobody at first. Its owner gives it up and joins again, and the next
    /// round hands it on. So two members never read it at once.
    var ownersInThisRound: [TopicPartition: Int] {
        var owners: [TopicPartition: Int] = [:]
        for (member, partitions) in targets.enumerated() {
            for partition in partitions where currentOwners[partition] ?? member == member {
                owners[partition] = member
            }
        }
        return owners
    }

    private func leastLoadedReader(of topic: String) -> Int? {
        members.indices.filter { members[$0].topics.contains(topic) }.min { targets[$0].count < targets[$1].count }
    }

    /// Returns false if no member can give a partition to one that has at least two fewer.
    private mutating func moveOnePartition() -> Bool {
        let byLoad = members.indices.sorted { targets[$0].count < targets[$1].count }
        for donor in byLoad.reversed() {
            for receiver in byLoad.prefix(while: { targets[$0].count + 1 < targets[donor].count }) {
                let topics = members[receiver].topics
                guard let index = targets[donor].lastIndex(where: { topics.contains($0.topic) }) else { continue }
                let partition = targets[donor].remove(at: index)
                targets[receiver].append(partition)
                return true
            }
        }
        return false
    }
}
