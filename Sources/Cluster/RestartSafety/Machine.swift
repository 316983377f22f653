import MartletKafkaMessages

/// The processes that stop together.
package struct Machine: Sendable {
    package let brokers: [ClusterState.Broker]
    package let members: [EtcdMemberStatus]
}

extension ClusterState {
    /// Finds a machine by a host, or by the id of its broker. Returns nil if nothing has that name.
    ///
    /// An id stands for the hosts that no other broker has. Brokers in containers may all advertise 127.0.0.1.
    package func machine(named name: String) -> Machine? {
        let found = brokers.filter { "\($0.id)" == name || $0.hosts.contains(name.lowercased()) }
        let foundIDs = found.map(\.id)
        var hosts = Set(found.flatMap(\.hosts))
        for other in brokers where !foundIDs.contains(other.id) { hosts.subtract(other.hosts) }
        hosts.insert(name.lowercased())
        let members = (etcdMembers ?? []).filter { !hosts.isDisjoint(with: $0.hosts) }
        if found.isEmpty, members.isEmpty { return nil }
        return Machine(brokers: found, members: members)
    }

    /// Whether it is known that nothing on the machine serves the cluster.
    package func isDown(_ machine: Machine) -> Bool {
        guard etcdMembers?.isEmpty != true, followsEtcd || isEtcdOutageCommon else { return false }
        return machine.brokers.allSatisfy { isDown($0) } && machine.members.allSatisfy(\.isSilent)
    }

    /// A firewall refuses connections too. So a refusal counts only while no fence can be stored.
    func isDown(_ broker: Broker) -> Bool {
        switch broker.status {
        case .fenced: followsEtcd || isEtcdOutageCommon
        case .refusing: isEtcdOutageCommon
        case .running, .stopping, .silent: false
        }
    }

    /// Whether the metadata is as new as that of a broker that uses etcd.
    private var followsEtcd: Bool {
        guard etcdMembers?.hasMajority != false, !isMetadataInDoubt, !brokers.contains(where: \.hasNewerMetadata) else {
            return false
        }
        return brokers.contains { $0.status == .running && $0.etcdProblem == nil }
    }

    /// Whether no broker can use etcd, so that none can know better. Without this condition:
    ///
    /// 1. Broker 3 is fenced, and broker 1 is cut off from everything.
    /// 2. Broker 3 returns. The cluster now depends on it.
    /// 3. Broker 1 is asked, and says that machine 3 is down.
    private var isEtcdOutageCommon: Bool {
        brokers.allSatisfy { broker in
            switch broker.status {
            case .fenced, .refusing: true
            case .running, .stopping: broker.etcdProblem != nil && !broker.hasNewerMetadata
            case .silent: false
            }
        }
    }
}
