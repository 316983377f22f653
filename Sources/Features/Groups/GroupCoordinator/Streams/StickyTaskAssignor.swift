import MartletBytes
import MartletCollections
import MartletKafkaMessages

/// Gives the members of a streams group equal numbers of tasks. A task stays with its member if it can, and else goes to a
/// process that has its state. No process gets a task twice.
struct StickyTaskAssignor {
    static let name: Name = "sticky"

    private let processes: [String?]
    /// The members that had a task in the last target.
    private var previous: [TopicIDPartition: [Int]] = [:]
    private var given: [[TopicIDPartition]]
    private var processLoads: [String?: (tasks: Int, members: Int)] = [:]
    /// By active task.
    private var hosts: [TopicIDPartition: [String?]] = [:]

    static func assign(_ configured: ConfiguredTopology, to group: ModernGroup, standbyCount: Int) -> [Name:
        PartitionSet]
    {
        let members = group.orderedMembers
        let subtopologies = configured.topology.subtopologies
        guard configured.status == nil, !members.isEmpty else { return [:] }
        var assignor = StickyTaskAssignor(members: members, assignment: group.assignment)
        let tasks = subtopologies.indices.flatMap { index in
            (0..<configured.taskCount(of: subtopologies[index])).map {
                TopicIDPartition(topicID: UUID(subtopology: index), partition: $0)
            }
        }
        assignor.place(tasks)
        let standbys = tasks.filter { !subtopologies[$0.topicID.subtopology].stateChangelogTopics.isEmpty }.map(
            \.standbyTask)
        assignor.place(
            Array(repeatElement(standbys, count: min(standbyCount, Set(assignor.processes).count - 1)).joined()))
        let targets = assignor.given.map {
            $0.reduce(into: PartitionSet()) { $0.insert(topic: $1.topicID, partition: $1.partition) }
        }
        return Dictionary(uniqueKeysWithValues: zip(members.map(\.id), targets))
    }

    private init(members: [ModernMember], assignment: GroupAssignment) {
        processes = members.map(\.processID)
        given = members.map { _ in [] }
        for (index, member) in members.enumerated() {
            processLoads[member.processID, default: (0, 0)].members += 1
            for (topic, partitions) in assignment.targets[member.id] ?? [:] {
                for partition in partitions {
                    previous[TopicIDPartition(topicID: topic, partition: partition), default: []].append(index)
                }
            }
        }
    }

    /// The second part spreads the tasks of one subtopology over the processes.
    private func load(of member: Int) -> (Int, Double) {
        (given[member].count, processLoads[processes[member]].map { Double($0.tasks) / Double($0.members) } ?? 0)
    }

    private mutating func place(_ tasks: [TopicIDPartition]) {
        var (quota, extras) = (tasks.count + given.reduce(0) { $0 + $1.count }).quotientAndRemainder(
            dividingBy: given.count)
        func give(_ task: TopicIDPartition, toOneOf candidates: [Int], withinQuota: Bool = true) -> Bool {
            let taken = hosts[task.activeTask] ?? []
            guard
                let member = candidates.filter({ !taken.contains(processes[$0]) }).min(by: {
                    load(of: $0) < load(of: $1)
                }),
                !withinQuota || given[member].count < quota + (extras > 0 ? 1 : 0)
            else { return false }
            if given[member].count == quota { extras -= 1 }
            given[member].append(task)
            processLoads[processes[member]]?.tasks += 1
            hosts[task.activeTask] = taken + [processes[member]]
            return true
        }
        // In this order a member that has too many keeps some of each subtopology.
        var rest = tasks.sorted { $0.partition < $1.partition }.filter { !give($0, toOneOf: previous[$0] ?? []) }
        rest = rest.filter { task in
            let warm = (previous[task.activeTask, default: []] + previous[task.standbyTask, default: []]).map {
                processes[$0]
            }
            return !give(task, toOneOf: processes.indices.filter { warm.contains(processes[$0]) })
        }
        for task in rest.sorted(by: { $0.topicID < $1.topicID }) {
            _ = give(task, toOneOf: Array(given.indices), withinQuota: false)
        }
    }
}
