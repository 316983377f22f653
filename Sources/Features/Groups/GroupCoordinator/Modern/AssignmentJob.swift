import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletMetadata

/// Computes the target of a modern group for one epoch. It has all that it needs, so it may run on any thread
/// (KIP-1263).
public final class AssignmentJob: Sendable {
    /// The size up to which a target takes a few milliseconds: subscribed topics times members, plus partitions.
    static var largestSmallSize: Int { Threshold.offloadedAssignment.isSmall ? 1 : 5_000 }

    let name: Name
    /// The group when the job was made.
    let group: ModernGroup
    let assignor: Name
    private let image: ClusterImage
    private let standbyCount: Int
    /// Only a streams group has one.
    private let topology: ConfiguredTopology?

    init(groupID name: Name, group: ModernGroup, image: ClusterImage, assignors: [Name], standbyCount: Int) {
        self.standbyCount = standbyCount
        self.name = name
        self.group = group
        self.image = image
        topology = group.topology.map { ConfiguredTopology(topology: $0, topics: image.topics) }
        assignor = group.preferredAssignor(of: assignors)
    }

    /// Whether the job is quick enough for the shard's own thread.
    var isSmall: Bool {
        if let topology {
            let tasks = topology.status == nil ? topology.taskCount * (1 + standbyCount) : 0
            let members = group.members.count
            // The assignor compares all members for each task.
            return members + tasks + members * tasks / 10 <= AssignmentJob.largestSmallSize
        }
        var size = 0
        return group.subscribedTopics.allSatisfy { topic in
            let members = group.members.count
            let partitions = image.topics[topic.text]?.partitions.count ?? 0
            // The assignor of share groups compares all members for each partition.
            size += members + partitions + (group.kind == .consumer ? 0 : members * max(members, partitions) / 10)
            return size <= AssignmentJob.largestSmallSize
        }
    }

    /// May take seconds.
    public func run() -> AssignmentResult { AssignmentResult(job: self, targets: targets()) }

    private func targets() -> [Name: PartitionSet] {
        if let topology { return StickyTaskAssignor.assign(topology, to: group, standbyCount: standbyCount) }
        let input = AssignmentInput(group: group, image: image)
        if group.kind == .share { return ShareAssignor.assign(input) }
        return assignor == RangeAssignor.name ? RangeAssignor.assign(input) : UniformAssignor.assign(input)
    }
}

/// The targets that an `AssignmentJob` has computed.
public struct AssignmentResult: Sendable {
    let job: AssignmentJob
    /// By the ids that the members had when the job was made.
    let targets: [Name: PartitionSet]

    /// The targets of the members that the group has now. A static member that has come back gets the target of the
    /// member that it replaced, and no member gets a topic from which it has unsubscribed.
    func targets(for group: ModernGroup, image: ClusterImage) -> [Name: PartitionSet] {
        var present: [Name: PartitionSet] = [:]
        for (id, before) in job.group.members {
            guard var target = targets[id], let member = successor(of: before, in: group) else { continue }
            if member.metadata.topics != before.metadata.topics || member.metadata.pattern != before.metadata.pattern {
                target = target.filter {
                    image.topics[$0.key].map { group.reads(member: member, topic: Name($0.name)) } ?? false
                }
            }
            present[member.id] = target
        }
        return present
    }

    private func successor(of member: ModernMember, in group: ModernGroup) -> ModernMember? {
        if let same = group.members[member.id] { return same }
        guard let other = member.metadata.instanceID.flatMap(group.staticMember) else { return nil }
        // A member that the job knew has a target of its own.
        return targets[other.id] == nil ? other : nil
    }
}

/// A job that runs on another thread. A group has at most one.
struct RunningAssignment {
    let job: AssignmentJob
    /// Whether the group was removed or reverted since, so that the job's epoch may now stand for another state.
    var isObsolete = false
}
