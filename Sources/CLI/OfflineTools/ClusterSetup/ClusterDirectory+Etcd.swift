import MartletBytes
import MartletEtcdGateway
import MartletRuntime

extension ClusterDirectory {
    /// Founds the cluster if it has never existed, and takes the permission to form a new etcd out of the folders.
    ///
    /// - Parameters:
    ///   - timeout: how long to wait for a majority of etcd.
    ///   - isKnownToBeNew: the operator's word that the cluster has never run, which is needed after a reset of etcd.
    ///   - onWait: gets what the command is waiting for.
    ///   - warn: gets what the operator has to do besides.
    /// - Throws: if etcd has lost the cluster.
    package func finishSetup(timeout: Interval, isKnownToBeNew: Bool, onWait: (String) -> Void, warn: (String) -> Void)
        throws
    {
        let etcd = try etcdAccess.makeAdmin()
        if !etcd.isAccessible { onWait("no majority of \(etcdAccess.store) responds") }
        do {
            try retry(for: timeout, etcd.checkAccess)
        } catch {
            throw SetupError(
                "\(error). Install each machine's folder first. This machine has to reach \(etcdAccess.store), "
                    + "and 'journalctl -u martlet-etcd' there says why etcd does not run")
        }
        if inventory.clusterID == nil, isKnownToBeNew || !inventory.wasEtcdReset {
            var random = ProcessRandomNumberGenerator()
            try etcd.foundCluster(id: UUID.random(using: &random).description)
        }
        guard let clusterID = try etcd.clusterID() else {
            let hint = inventory.clusterID == nil ? ". If the cluster has never run, add --new" : ""
            throw SetupError(
                "etcd does not have the metadata of \(name). Bring it back with 'martlet cluster recover', "
                    + "or from the backup with 'martlet remote restore'\(hint)")
        }
        inventory.clusterID = clusterID
        let token = inventory.existingEtcd == nil ? try runningEtcdToken() : inventory.etcdToken
        if token != inventory.etcdToken {
            warn(
                "the former etcd works, so the reset is taken back. Copy and install again each folder that you have installed since"
            )
            inventory.etcdToken = token
        }
        inventory.isEtcdNew = false
        inventory.replacedEtcdHosts = []
        try save()
    }

    /// Writes folders that give the machines a new, empty etcd.
    ///
    /// - Parameter confirmStopped: gets the hosts whose members do not respond, if they could be a majority. Such machines may
    ///   serve clients behind a network partition, and only the operator can rule that out.
    /// - Throws: if etcd is somebody else's, or brokers still use it.
    package func resetEtcd(confirmStopped: ([String]) throws -> Void) throws {
        try checkThatEtcdIsOwn()
        let etcd = try etcdAccess.makeAdmin()
        var silentHosts: [String] = []
        for host in Set(etcdHosts + inventory.replacedEtcdHosts).sorted() {
            let endpoint = HostPort(host: host, port: ClusterInventory.Machine.etcdClientPort)
            let member = etcd.only(endpoint)
            let statuses = member.readStatuses()
            try member.checkThatNoBrokerUsesIt(statuses: statuses)
            if statuses.isEmpty { silentHosts.append(host) }
        }
        if silentHosts.count > etcdHosts.count / 2 { try confirmStopped(silentHosts) }
        inventory.wasEtcdReset = true
        inventory.renewEtcdToken()
        try save()
    }

    /// Frees the space of etcd's history, one member at a time, and lets a full etcd accept writes again.
    ///
    /// - Parameter report: gets each host when it is done.
    package func defragmentEtcd(report: (String) throws -> Void) throws {
        try checkThatEtcdIsOwn()
        let etcd = try etcdAccess.makeAdmin()
        let members = inventory.etcdMachines.map { etcd.only($0.etcdEndpoint) }
        // A member does not respond meanwhile, so the majority needs both others.
        for member in members { try member.checkAccess() }
        try etcd.compact()
        for (host, member) in zip(etcdHosts, members) {
            try member.defragment()
            try report(host)
        }
        try etcd.disarmSpaceAlarms()
    }

    /// The token of the etcd that has a majority.
    func runningEtcdToken() throws -> String {
        let names = try etcdAccess.makeAdmin().membersOfMajority().compactMap { EtcdMemberName($0.name) }
        guard let name = names.first else { throw SetupError("etcd has no member that Martlet has installed") }
        return name.token
    }

    private func checkThatEtcdIsOwn() throws {
        guard let store = inventory.existingEtcd else { return }
        throw SetupError(
            "\(store) was not installed by Martlet, and may have other data: its administrator has to do this")
    }
}
