import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletRuntime

/// Checks that each broker runs, and responds at the address that it advertises.
extension Diagnosis {
    mutating func examineAddress(of node: ClusterFacts.Node, in cluster: ClusterFacts) {
        let name = "broker \(node.id)"
        let fix =
            "start \(name) with --advertise NAME:PORT (advertised.listeners), an address at which all clients can reach it"
        let outcome = node.failure.map { ": \($0.connectionOutcome)" } ?? ""
        observe("broker", "\(node.id) at \(node.endpoint)\(outcome)")
        if let failure = node.failure, failure.code == .refused {
            find(
                .error, "broker.refused", "TLS or the login fails with \(name) at \(node.endpoint)",
                why: "Clients cannot use its partitions: \(failure).",
                fix: "compare its certificate and its security settings with those of the other brokers")
        } else if cluster.isStranded(node) {
            find(
                .error, "broker.stranded",
                "\(name) at \(node.endpoint) is down or waits for etcd, so writes with acks=all to its partitions have stopped",
                why: "Without etcd it cannot start, and the others cannot take over its partitions.",
                fix: "repair etcd first; a broker that waits for it then starts by itself")
        } else if node.isIncomplete || (node.failure != nil && cluster.isSick(node.id)) {
            find(
                .warning, "broker.unchecked", "\(name) at \(node.endpoint) has not responded in time",
                why: "It is sick, and its disks and settings may have problems that are not shown here.",
                fix: "run martlet doctor on its machine, with the options of the broker")
        } else if let failure = node.failure {
            find(
                .error, "broker.unreachable", "\(name) advertises \(node.endpoint), where no broker responds",
                why: "Clients cannot use its partitions: \(failure).", fix: "if it runs, the address is wrong: \(fix)")
        } else if let other = node.clusterId, other != cluster.id {
            find(
                .error, "broker.other", "\(name) advertises \(node.endpoint), where another cluster responds",
                why: "Clients write to and read from cluster \(other) instead.", fix: fix)
        } else if node.isItself == false {
            find(
                .error, "broker.other", "\(name) advertises \(node.endpoint), where another broker responds",
                why: "That broker refuses all requests for the partitions of \(name).", fix: fix)
        } else if node.endpoint.isLoopback, !cluster.bootstrap.contains(where: \.isLoopback) {
            find(
                .error, "broker.loopback",
                "\(name) advertises \(node.endpoint), which means the client's own machine",
                why: "Only clients on the broker's own machine can connect.", fix: fix)
        }
    }

    mutating func examineFenced(_ broker: RegisteredBroker, in cluster: ClusterFacts) {
        observe("broker", "\(broker.id) at \(broker.endpoint): dead")
        let what = "broker \(broker.id) at \(broker.endpoint) is down (fenced)"
        let removal = "martlet cluster remove \(broker.id)"
        guard !cluster.fencedWithoutReplicas.contains(broker.id) else {
            return find(
                .error, "broker.fenced", what, why: "It has no replicas, so no partition depends on it.",
                fix: "start it; its log says why it ended. If it is gone for good: \(removal)")
        }
        let isReplaced = cluster.balancer.map { $0.isEnabled && !$0.brokersInMaintenance.contains(broker.id) } ?? false
        let replacement =
            isReplaced
            ? "the balancer replaces its replicas after martlet.balancer.broker.timeout.ms"
            : "martlet cluster drain \(broker.id)"
        // A drain needs a running broker for each replica of a partition.
        let remedy =
            cluster.partitions.mostReplicas > cluster.runningNodes.count
            ? """
            start a broker with its id on an empty disk, as martlet machine install FOLDER does; a new machine with \
            another name first needs martlet machine replace DIRECTORY OLD NEW
            """
            : "\(replacement), then \(removal)"
        find(
            .error, "broker.fenced", what,
            why: "It leads nothing, and its replicas fall behind. Partitions without another replica are offline.",
            fix: "start it; its log says why it ended. If it is gone for good: \(remedy)")
    }
}

extension ClientError {
    /// What has become of an attempt to connect, in a word or two.
    var connectionOutcome: String { code == .refused ? "refused" : "no response" }
}

extension BrokerAddress {
    fileprivate var isLoopback: Bool {
        host == "localhost" || SocketAddress(host, port: port)?.isLoopback == true
    }
}
