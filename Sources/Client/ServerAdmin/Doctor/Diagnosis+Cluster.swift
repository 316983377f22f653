import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletPlainText

/// Runs all checks of a running cluster, in the order in which their findings are shown.
extension Diagnosis {
    package mutating func examine(_ cluster: ClusterFacts) {
        if let failure = cluster.failure {
            examineUnreachable(cluster, failure: failure)
            return
        }
        observe(
            "cluster",
            """
            \(cluster.id ?? "without id"), \(counted(cluster.nodes.count, "broker")), \
            \(counted(cluster.partitions.count, "partition"))
            """)
        examineHealth(of: cluster)
        examineEtcd(of: cluster)
        if let backup = cluster.backup { examineBackup(backup) }
        if let balancer = cluster.balancer { examineBalancer(balancer) }
        if cluster.nodes.contains(where: \.hidesDirectories) {
            find(
                .warning, "broker.directories", "the brokers' disks were not checked",
                why: "This user is not allowed to describe the cluster.", fix: "ask as a user with that permission")
        }
        for node in cluster.runningNodes {
            examineAddress(of: node, in: cluster)
            examineDisks(of: node)
            if let scrubber = node.scrubber { examineScrubber(scrubber) }
        }
        for broker in cluster.fenced { examineFenced(broker, in: cluster) }
        examineSetups(of: cluster)
        examineVersions(cluster.nodes)
        examineRetentionDefaults(of: cluster.nodes)
        examineAcls(of: cluster)
        examine(cluster.partitions, lacksBrokers: cluster.partitions.lacksBrokers || !cluster.fenced.isEmpty)
        if let check = cluster.check {
            examineUnsafeTopics(in: check)
            examineGrowth(in: check)
        }
        examineElections(cluster.electionDoubts)
        examineRefusedWrites(on: cluster.nodes)
        for node in cluster.nodes { examineRefusedConnections(of: node) }
        examineStuckGroups(of: cluster)
        examineQueues(of: cluster)
        if let skew = cluster.skew { examine(skew) }
    }

    private mutating func examineUnreachable(_ cluster: ClusterFacts, failure: ClientError) {
        let bootstrap = cluster.bootstrap.map(\.description).joined(separator: ",")
        observe("cluster", "\(bootstrap): \(failure.connectionOutcome)")
        find(
            .error, "cluster.unreachable", "\(failure)", why: "No client can connect through \(bootstrap).",
            fix: failure.code == .refused
                ? "give the settings of TLS and of the login by --command-config FILE"
                : """
                give --command-config FILE if the cluster is secured; else \
                start a broker there (martlet server --listen HOST:PORT), or check the network: \
                nc -vz \(cluster.bootstrap[0].host) \(cluster.bootstrap[0].port)
                """)
    }

    private mutating func examine(_ skew: ClusterFacts.Skew) {
        let sure = abs(skew.ahead) - skew.uncertainty
        guard sure > 1_000 else { return }
        let direction = skew.ahead > 0 ? "ahead of" : "behind"
        find(
            .warning, "cluster.clock",
            "the clock of broker \(skew.controller) is \(abs(skew.ahead)) ms \(direction) this machine's",
            why: "Timestamps, retention and searches by time are wrong by that much on one of the two machines.",
            fix: "synchronise both clocks: sudo apt install chrony, then chronyc tracking")
    }
}
