import MartletBugInjection
public import MartletBytes
import MartletConfiguration
import MartletLogStorage
import MartletLogging
import MartletMetadata
public import MartletReplication
import MartletRuntime

/// Gives the replicas of one shard their roles, and keeps the in-sync replicas of the partitions that it leads in line
/// with what their followers do.
public final class ReplicaRoles {
    /// How often the leaders look for followers that lag.
    private static let lookInterval = Interval.seconds(1)

    let resources: PartitionResources
    let topics: TopicTable
    weak var events: (any PartitionEvents)?
    /// Log directories whose partitions are left to other brokers.
    var unusable: Set<DirectoryIndex> = []
    /// What the control plane has said of the disks, as far as it is in effect.
    var hanging = HangingDirectories()
    /// Runs out when the control plane's last word takes effect.
    var hangingTimer: DeadlineToken?
    /// The elected leaders that recover from the bucket.
    private var recovering: [TopicIDPartition: HostedPartition] = [:]
    /// The leaders whose followers may lag. No timer looks at the others, until their logs or their replicas change.
    private var watched: [HostedPartition] = []

    init(_ resources: PartitionResources, _ topics: TopicTable) {
        self.resources = resources
        self.topics = topics
    }

    /// Applies the role that the metadata gives the replica.
    func assign(to hosted: HostedPartition) {
        guard let route = topics[hosted.topicID]?.route(hosted.id.partition) else { return }
        // The start of the log is a part of a role.
        hosted.tiering.applyMetadata()
        hosted.status.reassignment.update(
            isBeingAdded: route.state.addingReplicas.contains(resources.environment.nodeID))
        hosted.status.limit = ReassignmentLimit(
            of: route.state, choice: topics[hosted.topicID]?.replication, node: resources.environment.nodeID)
        hosted.updateMinimumInSyncReplicas(for: route.state)
        var assignment = resources.members.assignment(route.state)
        let isServing = hosted.replica.isLeader && hosted.replica.leaderEpoch == assignment.leaderEpoch
        if assignment.role == .leader, !isServing, let result = route.state.electionOfLeader {
            hosted.election.prepareToLead(after: result)
        }
        if hosted.status.isDroppingDamagedEnd { assignment.role = .none }
        hosted.status.isRecovering = assignment.role == .leader && !isServing && hosted.recovery.isDue
        if hosted.status.isRecovering { assignment.role = .none }
        recovering[hosted.key] = hosted.status.isRecovering ? hosted : nil
        let change = hosted.apply(assignment)
        if assignment.role != .none, assignment.inSyncReplicas.contains(hosted.replica.node) {
            hosted.status.hasBeenInSync = true
        }
        watchFollowers(of: hosted)
        switch change {
        case .none: break
        case .role where assignment.role == .leader: events?.becameLeader(hosted)
        case .epoch where assignment.role == .leader: break
        case .role, .epoch: follow(hosted)
        }
        if hosted.status.isRecovering { events?.mustRecover(hosted) }
        if assignment.role != .none, hosted.repair.isNeeded { events?.foundDamage(in: hosted) }
    }

    /// Lets the leaders serve whose recoveries from the bucket have ended.
    func pointersChanged(from before: RemoteImage, to after: RemoteImage) {
        recovering = recovering.filter { !$0.value.replica.isClosed }
        let changed = recovering.values.filter { before[$0.key] != after[$0.key] }
        for hosted in changed.sorted(by: { $0.id < $1.id }) { assign(to: hosted) }
    }

    /// Replicates a partition that this broker does not lead, as long as its disk is usable.
    func follow(_ hosted: HostedPartition) {
        guard case .follower(let leader) = hosted.replica.role, !unusable.contains(hosted.directory),
            !hanging.directories.contains(hosted.directory),
            hosted.status.repair != .replacing, !hosted.status.isBeingEmptied
        else {
            events?.becameFollower(hosted, of: .none)
            return
        }
        if mayHaveMissedDeletions(hosted) { return emptyAndFollow(hosted) }
        topics[hosted.topicID]?.partitions[Int(hosted.id.partition)].followedEpoch = hosted.replica.leaderEpoch
        events?.becameFollower(hosted, of: leader)
    }

    /// Compaction keeps tombstones and transaction markers only while a replica is assigned and out of sync. So a
    /// replica that is being added cannot trust what it replicated in an earlier leader epoch: it may have been
    /// unassigned in between, and another leader may have removed more than the one that it fetched from.
    ///
    /// The response is true only before the first fetch of an epoch, when no leader can have proposed the replica as in
    /// sync.
    private func mayHaveMissedDeletions(_ hosted: HostedPartition) -> Bool {
        guard hosted.log.isCompacted, hosted.log.logEndOffset > 0, !PlantedBug.returningReplicaKeepsLog.isOn,
            let route = topics[hosted.topicID]?.route(hosted.id.partition)
        else { return false }
        let state = route.state
        let node = resources.environment.nodeID
        return route.followedEpoch != hosted.replica.leaderEpoch && state.addingReplicas.contains(node)
            && !state.inSyncReplicas.contains(node) && !state.eligibleLeaderReplicas.contains(node)
    }

    private func emptyAndFollow(_ hosted: HostedPartition) {
        resources.log.info(
            "a replica of a compacted topic that is being added is fetched from its beginning: it may have missed deletions",
            metadata: ["topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition)])
        hosted.status.isBeingEmptied = true
        events?.becameFollower(hosted, of: .none)
        hosted.follower.restart(at: 0) { [self] hasSucceeded in
            hosted.status.isBeingEmptied = false
            if hasSucceeded, !hosted.replica.isLeader { follow(hosted) }
        }
    }

    /// A log is recovered after its repair, which may take long: meanwhile others lead, and do not wait for this
    /// replica.
    func repairChanged(_ hosted: HostedPartition) {
        if hosted.status.repair == .replacing { resources.host.leaveInSyncReplicas(hosted) }
        if !hosted.replica.isLeader { follow(hosted) }
    }

    func start() {
        resources.loop.repeat(every: ReplicaRoles.lookInterval) { [unowned self] in
            resources.admission.lookForOverdueWork()
            leaveUnusableDirectories()
            stopWatchingIdleLeaders()
            resources.outcomes.changing = watched
            if !resources.outcomes.changing.isEmpty { proposeInSyncReplicas() }
        }
    }

    private func stopWatchingIdleLeaders() {
        watched.removeAll { hosted in
            let isIdle = hosted.replica.stopWatchingFollowersIfIdle()
            if isIdle { hosted.releaseIdleMemory() }
            return isIdle
        }
    }

    /// Has the followers of a leader checked for lag from now on, until they have all its records again.
    func watchFollowers(of hosted: HostedPartition) {
        if hosted.replica.beginWatchingFollowers(now: resources.loop.now) { watched.append(hosted) }
    }

    func proposeInSyncReplicas() {
        let now = resources.loop.now
        let members = resources.members
        let maximumLag = Interval.milliseconds(resources.configuration.current.replication.maximumLag)
        var proposals: [InSyncProposal] = []
        for hosted in resources.outcomes.changing {
            // The closure runs while the leader's state is being changed, and so must not read it.
            let inSyncCount = hosted.replica.inSyncReplicaCount
            let minimum = hosted.replica.minimumInSyncReplicas
            let proposal = hosted.replica.proposal(now: now, maximumLag: maximumLag) { node, epoch in
                members.mayJoin(node, epoch: epoch, inSyncCount: inSyncCount, minimumInSyncReplicas: minimum)
            }
            if let proposal { proposals.append(proposal) }
        }
        resources.outcomes.changing.removeAll(keepingCapacity: true)
        if !proposals.isEmpty { events?.propose(proposals) }
    }

    /// Sets the followers that are reachable while etcd is not; nil while etcd is reachable. A leader without any other
    /// in-sync replica takes no records then, because they would be cut if another broker leads.
    public func setReachableBrokers(_ brokers: Set<NodeID>?) {
        var isolated = 0
        var hasChanged = false
        for hosted in topics.hosted {
            let isIsolated = brokers.map(hosted.replica.isIsolated) ?? false
            if isIsolated != hosted.status.isIsolated { hasChanged = true }
            hosted.status.isIsolated = isIsolated
            if isIsolated { isolated += 1 }
        }
        guard hasChanged else { return }
        resources.log.warning(
            isolated > 0
                ? "neither etcd nor in-sync replicas are reached: partitions that this broker leads take no records"
                : "etcd or in-sync replicas are reached again: all partitions that this broker leads take records",
            metadata: ["partitions": .init(isolated)])
    }

    /// - Parameter refused: the proposals that the metadata certainly does not have.
    public func proposalsEnded(_ proposals: [InSyncProposal], refused: Set<TopicIDPartition>) {
        for proposal in proposals {
            let key = TopicIDPartition(topicID: proposal.topicID, partition: proposal.partition)
            topics.hosted(key.topicID, key.partition)?.replica.proposalEnded(
                of: proposal.leaderEpoch, isRefused: refused.contains(key), now: resources.loop.now)
        }
    }
}
