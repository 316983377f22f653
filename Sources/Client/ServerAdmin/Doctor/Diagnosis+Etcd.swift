import MartletAdminCore

/// Checks of what the brokers of a cluster say about etcd.
extension Diagnosis {
    private static let freeingSpace = """
        set a higher ETCD_QUOTA_BACKEND_BYTES in /etc/default/etcd and restart etcd's members one by one, then etcdctl defrag \
        on each machine
        """

    mutating func examineEtcd(_ nodes: [ClusterFacts.Node]) {
        let isFull = nodes.contains { $0.etcdProblems.contains(.full) }
        for problem in EtcdProblem.allCases where !(problem == .nearlyFull && isFull) {
            let ids = nodes.filter { $0.etcdCauses.contains(problem) }.map(\.id)
            if !ids.isEmpty { report(problem, of: brokerList(ids)) }
        }
    }

    private mutating func report(_ problem: EtcdProblem, of brokers: String) {
        let standstill = "Topics, settings and leaders cannot change: if a broker dies, no other takes over."
        switch problem {
        case .unavailable:
            find(
                .error, "etcd.unavailable", "etcd does not respond to \(brokers)", why: standstill,
                fix: """
                    sudo systemctl start etcd on its machines, more than half of which must run; check it from a broker's \
                    machine: etcdctl --endpoints HOST:2379 endpoint health
                    """)
        case .loginRefused, .loginsDisabled:
            find(
                .error, "etcd.login", "etcd refuses the login of \(brokers)", why: standstill,
                fix: """
                    correct martlet.metadata.store.user or the password in martlet.metadata.store.password.file, and \
                    restart the broker; or give the user that password: etcdctl user passwd USER
                    """)
        case .permissionDenied:
            find(
                .error, "etcd.permission", "etcd denies a permission to the user of \(brokers)", why: standstill,
                fix: """
                    give the user a role with the cluster's keys: \
                    etcdctl role grant-permission ROLE --prefix readwrite /martlet/NAME/
                    """)
        case .tlsRefused:
            find(
                .error, "etcd.tls", "TLS fails between etcd and \(brokers)", why: standstill,
                fix: """
                    the broker's log has the reason; martlet.metadata.store.ca.file needs the authority of etcd's \
                    certificate, and etcd has to accept martlet.metadata.store.certificate.file
                    """)
        case .nearlyFull:
            find(
                .error, "etcd.space", "etcd is nearly full",
                why: "New topics and settings are refused, so that space remains for changes of leaders.",
                fix: Diagnosis.freeingSpace)
        case .full:
            find(
                .error, "etcd.full", "etcd has no space left", why: standstill,
                fix: "\(Diagnosis.freeingSpace) and etcdctl alarm disarm on one")
        case .notFollowed:
            find(
                .error, "etcd.unfollowed", "the metadata in etcd is not followed any more by \(brokers)",
                why: "etcd was restored or replaced, or holds what a later version has written. \(standstill)",
                fix: "stop no broker; if its log says that etcd has another metadata log: martlet cluster recover"
            )
        }
    }
}

extension ClusterFacts.Node {
    /// The problems with etcd, without `unavailable` if a refusal explains it.
    fileprivate var etcdCauses: [EtcdProblem] {
        let refusals: [EtcdProblem] = [.loginRefused, .permissionDenied, .tlsRefused]
        guard etcdProblems.contains(where: refusals.contains) else { return etcdProblems }
        return etcdProblems.filter { $0 != .unavailable }
    }
}
