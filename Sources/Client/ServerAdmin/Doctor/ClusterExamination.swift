import MartletAdminCore
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// Collects the facts about a cluster for a diagnosis, with one request after another. Facts whose request fails stay
/// unknown.
package final class ClusterExamination {
    private typealias QueueProgress = (group: String, shares: [TopicPartition: ShareProgress])

    private static let concurrentQueues = 8

    private let client: Client
    private let loop: any ClientLoop
    private let configuration: ClientConfiguration
    package private(set) var facts: ClusterFacts
    private var completion: () -> Void = {}
    /// One client for each broker. It connects only to the address that the cluster advertises for that broker.
    private var clients: [Client] = []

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
        client.describeCluster { result in
            switch result {
            case .failure(let error):
                self.facts.failure = error
                self.end()
            case .success(let cluster):
                self.facts.id = cluster.clusterId
                self.facts.nodes = cluster.brokers.values.sorted { $0.nodeId < $1.nodeId }.map {
                    var node = ClusterFacts.Node(id: $0.nodeId, endpoint: $0.endpoint)
                    node.replicaCount = cluster.replicaCount(of: node.id)
                    return node
                }
                self.queryFenced(cluster)
            }
        }
    }

    private func queryFenced(_ cluster: ClusterMetadata) {
        client.admin.cluster.describeBrokers { result in
            if case .success(let brokers) = result { self.facts.fenced = brokers.filter(\.isFenced) }
            self.facts.fencedWithoutReplicas = Set(
                self.facts.fenced.map(\.id).filter { cluster.replicaCount(of: $0) == 0 })
            self.client.admin.acls.describe { result in
                self.facts.acls = (try? result.get()) ?? []
                self.queryMoves(cluster)
            }
        }
    }

    private func end() {
        for client in clients { client.close() }
        completion()
    }

    private func queryMoves(_ cluster: ClusterMetadata) {
        client.admin.reassignments.list(at: .any) { result in
            self.queryMinimums(cluster, moving: (try? result.get()) ?? [:])
        }
    }

    private func queryMinimums(_ cluster: ClusterMetadata, moving: [TopicPartition: OngoingReassignment]) {
        let replicated = cluster.topics.values.filter { $0.partitions.contains { $0.replicas.count > 1 } }
        client.admin.topics.minimumInSyncReplicas(of: replicated.map(\.name).sorted()) { minimums in
            self.facts.partitions = ClusterFacts.Partitions(cluster, minimums: minimums, moving: moving)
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

    /// Reads the oldest unfinished jobs of each share group, a few groups at a time.
    private func queryRetention(of queues: [QueueProgress]) {
        let batch = queues.suffix(Self.concurrentQueues)
        guard !batch.isEmpty else { return queryBackup() }
        let measured = ResultCollector<ClusterFacts.QueueRetention>(count: batch.count) { retentions in
            self.facts.queueRetentions += retentions
            self.queryRetention(of: queues.dropLast(batch.count))
        }
        for (index, queue) in batch.enumerated() {
            client.admin.groups.addRetentionWarnings(to: queue.shares) { shares in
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
            self.queryNode(0)
        }
    }

    private func queryNode(_ index: Int) {
        guard index < facts.nodes.count else { return end() }
        var configuration = configuration
        configuration.bootstrapServers = [facts.nodes[index].endpoint]
        let client = Client(loop: loop, configuration: configuration, seed: .random(in: 0 ... .max))
        clients.append(client)
        // This request reaches whatever broker responds at the address, because the client knows no other address yet.
        client.admin.cluster.describeFeatures { result in
            switch result {
            case .failure(let error):
                self.facts.nodes[index].failure = error
                self.queryNode(index + 1)
            case .success(let features):
                self.facts.nodes[index].features = features
                self.queryIdentity(index, client)
            }
        }
    }

    private func queryIdentity(_ index: Int, _ client: Client) {
        client.describeCluster(topics: []) { result in
            if case .success(let cluster) = result { self.facts.nodes[index].clusterId = cluster.clusterId }
            guard self.facts.nodes[index].clusterId == self.facts.id else { return self.queryNode(index + 1) }
            self.querySettings(index, client)
        }
    }

    /// Requests the settings of the expected broker. Any other broker refuses to describe them, so this shows whether
    /// the address leads to the right one.
    private func querySettings(_ index: Int, _ client: Client) {
        let id = facts.nodes[index].id
        let retentionNames = TopicKey.retentionKeys.flatMap(\.brokerKeys).map(\.name)
        let names = ["node.id", BrokerKeys.authorizerMode] + retentionNames
        client.admin.settings.describe(of: [.broker(id)], names: names) { results in
            switch results.first {
            case .success(let settings)?:
                self.facts.nodes[index].isItself = true
                for setting in settings { self.facts.nodes[index].settings[setting.name] = setting.value }
                if settings.contains(where: { $0.value == "observe" }) { self.facts.observesAcls = true }
            case .failure(let error)? where error.code == .broker(.invalidRequest):
                self.facts.nodes[index].isItself = false
            case .failure?, nil: break
            }
            client.admin.cluster.describeLogDirectories(of: id) { result in
                switch result {
                case .success(let directories): self.facts.nodes[index].directories = directories.map(self.visiblePart)
                case .failure(let error): self.facts.nodes[index].directoryFailure = error
                }
                self.queryEtcd(index, client)
            }
        }
    }

    /// A broker names the damaged partitions of all topics, also of those that the user may not describe.
    private func visiblePart(of directory: DescribedLogDirectory) -> DescribedLogDirectory {
        var directory = directory
        directory.corruptOffsets.removeAll { client.metadata.topics[$0.partition.topic] == nil }
        directory.uncleanable.removeAll { client.metadata.topics[$0.topic] == nil }
        return directory
    }

    private func queryEtcd(_ index: Int, _ client: Client) {
        client.admin.cluster.etcdProblems(of: facts.nodes[index].id) { result in
            if case .success(let problems) = result { self.facts.nodes[index].etcdProblems = problems }
            self.queryScrubber(index, client)
        }
    }

    private func queryScrubber(_ index: Int, _ client: Client) {
        ScrubberAdmin(client: client).send(ManageScrubberRequest(), to: [facts.nodes[index].id]) { results in
            self.facts.nodes[index].scrubber = try? results.first?.get()
            self.queryRefusedWrites(index, client)
        }
    }

    private func queryRefusedWrites(_ index: Int, _ client: Client) {
        client.admin.usage.refusedWrites(of: facts.nodes[index].id) { result in
            switch result {
            case .success(let rows): self.facts.nodes[index].refusedWrites = rows
            // Kafka's brokers lack the API.
            case .failure(let error) where error.code == .unsupportedVersion: break
            case .failure: self.facts.nodes[index].refusedWrites = nil
            }
            self.queryNode(index + 1)
        }
    }
}

extension ClusterMetadata {
    fileprivate func replicaCount(of node: Int32) -> Int {
        topics.values.reduce(0) { count, topic in count + topic.partitions.count { $0.replicas.contains(node) } }
    }
}
