import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// Collects the facts about a cluster for a diagnosis. Facts whose request fails stay unknown.
///
/// The requests about the whole cluster follow one another. All brokers are examined meanwhile, so that the waits for a silent
/// one do not add up.
package final class ClusterExamination {
    private typealias QueueProgress = (group: String, shares: [TopicPartition: ShareProgress])

    private static let concurrentQueues = 8

    private let client: Client
    private let loop: any ClientLoop
    private let configuration: ClientConfiguration
    package private(set) var facts: ClusterFacts
    private var completion: () -> Void = {}
    /// How many brokers are still being examined, plus one for each chain of requests about the whole cluster that goes on.
    private var unfinishedParts = 1

    /// - Parameter configuration: for the clients of single brokers.
    package init(client: Client, configuration: ClientConfiguration) {
        self.client = client
        loop = client.loop
        self.configuration = configuration
        facts = ClusterFacts(bootstrap: configuration.bootstrapServers)
    }

    package func start(completion: @escaping () -> Void) {
        self.completion = completion
        // A refusal is a finding here.
        client.onRefusal = nil
        facts.time = loop.wallTime
        client.describeCluster { result in
            switch result {
            case .failure(let error):
                self.facts.failure = error
                self.endPart()
            case .success(let cluster):
                self.facts.id = cluster.clusterId
                self.facts.nodes = cluster.brokers.values.sorted { $0.nodeId < $1.nodeId }.map {
                    var node = ClusterFacts.Node(id: $0.nodeId, endpoint: $0.endpoint)
                    node.replicaCount = cluster.replicaCount(of: node.id)
                    return node
                }
                self.queryBrokers(cluster)
            }
        }
    }

    private func queryBrokers(_ cluster: ClusterMetadata) {
        client.admin.cluster.describeBrokers { result in
            let brokers = (try? result.get()) ?? []
            self.facts.fenced = brokers.filter(\.isFenced)
            self.facts.demoted = brokers.compactMap { ClusterFacts.DemotedBroker($0, in: cluster) }
            self.facts.fencedWithoutReplicas = Set(
                self.facts.fenced.map(\.id).filter { cluster.replicaCount(of: $0) == 0 })
            self.examineNodes(of: cluster)
            self.client.admin.acls.describe { result in
                self.facts.acls = (try? result.get()) ?? []
                self.queryMoves(cluster)
            }
        }
    }

    private func examineNodes(of cluster: ClusterMetadata) {
        unfinishedParts += facts.nodes.count
        for (index, node) in facts.nodes.enumerated() {
            let examination = NodeExamination(node, clusterID: facts.id, loop: loop, configuration: configuration)
            examination.start(isSick: facts.isDemotedAutomatically(node.id)) { examined in
                self.facts.nodes[index] = examined
                self.facts.nodes[index].directories = examined.directories.map { $0.visiblePart(in: cluster) }
                if examined.settings.values.contains("observe") { self.facts.observesAcls = true }
                self.endPart()
            }
        }
    }

    private func endPart() {
        unfinishedParts -= 1
        if unfinishedParts == 0 { completion() }
    }

    private func queryMoves(_ cluster: ClusterMetadata) {
        client.admin.reassignments.list(at: .any) { result in
            self.queryMinimums(cluster, moving: (try? result.get()) ?? [:])
        }
    }

    private func queryMinimums(_ cluster: ClusterMetadata, moving: [TopicPartition: OngoingReassignment]) {
        let replicated = cluster.topics.values.filter { $0.partitions.contains { $0.replicas.count > 1 } }
        client.admin.topics.minimumInSyncReplicas(of: replicated.map(\.name).sorted()) { minimums in
            self.facts.partitions = ClusterFacts.Partitions(
                cluster, minimums: minimums, moving: moving, demoted: Set(self.facts.demoted.map(\.id)))
            self.client.admin.topics.awaitedBrokers(of: cluster.offlineTopics) { awaited in
                self.facts.partitions.awaited = awaited
                self.queryElections()
            }
        }
    }

    private func queryElections() {
        client.send(DescribeElectionsRequest(), to: .any, refusal: \.errorCode.retriedByAdministration) { result in
            self.facts.electionDoubts = (try? result.get())?.doubts ?? []
            // These partitions have a running candidate, and get a finding of their own.
            for doubt in self.facts.electionDoubts {
                self.facts.partitions.awaited[TopicPartition(topic: doubt.topic, partition: doubt.partitionIndex)] = nil
            }
            self.queryQueues()
        }
    }

    private func queryQueues() {
        client.admin.groups.listAvailable { result in
            let groups = (try? result.get().items) ?? []
            self.queryStuckPartitions(among: groups)
            var queues: [QueueProgress] = []
            self.client.admin.groups.fetchShares(of: groups, includesDetails: true) { index, progress in
                queues.append((groups[index].name, progress))
                self.facts.stalledQueues.append(ClusterFacts.StalledQueue(group: groups[index].name, progress))
                let details = progress.sorted { $0.key < $1.key }.compactMap(\.value.details)
                let blocked = details.filter { $0.problem != nil && $0.dying > 0 }
                guard let problem = blocked.first?.problem else { return }
                self.facts.blockedQueues.append(
                    ClusterFacts.BlockedQueue(
                        group: groups[index].name, pendingCount: blocked.sum(\.dying), problem: problem))
            } completion: { _ in
                self.queryRetention(of: queues)
            }
        }
    }

    private func queryStuckPartitions(among groups: [ListedGroup]) {
        unfinishedParts += 1
        client.admin.groups.findStuckPartitions(among: groups) { stuck in
            self.facts.stuckGroups = stuck
            self.endPart()
        }
    }

    /// Reads the oldest unfinished jobs of each share group, a few groups at a time.
    private func queryRetention(of queues: [QueueProgress]) {
        let batch = queues.suffix(Self.concurrentQueues)
        guard !batch.isEmpty else { return queryBackup() }
        let measured = ResultCollector<ClusterFacts.QueueRetention>(count: batch.count) { retentions in
            self.facts.queueRetentions += retentions
            self.queryRetention(of: queues.dropLast(batch.count))
        }
        for (index, queue) in batch.enumerated() {
            client.admin.groups.addRetentionWarnings(to: queue.shares, of: queue.group) { shares in
                measured.put(ClusterFacts.QueueRetention(group: queue.group, shares), at: index)
            }
        }
    }

    private func queryBackup() {
        client.admin.backup.send(.describe) { result in
            self.facts.backup = try? result.get()
            self.queryBalancer()
        }
    }

    private func queryBalancer() {
        BalancerAdmin(client: client).describe { result in
            self.facts.balancer = try? result.get()
            self.queryCheck()
        }
    }

    private func queryCheck() {
        client.admin.cluster.check(CheckClusterRequest()) { result in
            switch result {
            case .success(let response): self.facts.check = response
            case .failure(let error) where error.code == .unsupportedVersion: break
            // The finding about the disks names this permission.
            case .failure(let error) where error.code == .broker(.clusterAuthorizationFailed): break
            case .failure(let error): self.facts.checkFailure = error
            }
            self.queryTime()
        }
    }

    private func queryTime() {
        let sentAt = MonotonicTime.current()
        let sentTime = loop.wallTime.timestamp
        client.admin.cluster.controllerTime { result in
            if case .success(let response?) = result {
                let half = (MonotonicTime.current() - sentAt).milliseconds / 2
                self.facts.skew = ClusterFacts.Skew(
                    controller: response.controller, ahead: response.time - (sentTime + half), uncertainty: half + 2)
            }
            self.endPart()
        }
    }
}

extension DescribedLogDirectory {
    /// A broker names the damaged partitions of all topics, also of those that the user may not describe.
    fileprivate func visiblePart(in cluster: ClusterMetadata) -> DescribedLogDirectory {
        var directory = self
        directory.corruptOffsets.removeAll { cluster.topics[$0.partition.topic] == nil }
        directory.uncleanable.removeAll { cluster.topics[$0.topic] == nil }
        return directory
    }
}

extension ClusterMetadata {
    fileprivate func replicaCount(of node: Int32) -> Int {
        topics.values.reduce(0) { count, topic in count + topic.partitions.count { $0.replicas.contains(node) } }
    }
}
