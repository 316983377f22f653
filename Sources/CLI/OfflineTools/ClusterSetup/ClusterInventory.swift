import MartletRuntime

/// The machines of a cluster, and how far its set-up is. The operator's directory and each machine have a copy.
struct ClusterInventory: Equatable {
    static let fileName = "inventory.properties"
    /// The machines with these node ids have a member of etcd.
    static let etcdNodeIDs = 1...3

    struct Machine: Equatable {
        /// They differ from etcd's usual ports, which Debian's own service takes as soon as its package is installed.
        static let etcdClientPort: UInt16 = 9094
        static let etcdPeerPort: UInt16 = 9095

        let nodeID: Int
        var host: String
        /// How often another host has taken over this node id.
        var generation = 0

        var listeners: SecuredListeners { SecuredListeners(host: host) }
        var etcdEndpoint: HostPort { HostPort(host: host, port: Self.etcdClientPort) }
        var etcdPeerURL: String { "https://\(HostPort(host: host, port: Self.etcdPeerPort))" }
    }

    /// Tells this set-up from another one with the same name and machines.
    let id: String
    let name: String
    /// Each change raises it, so that a machine can refuse an older folder.
    var revision = 0
    var machines: [Machine]
    /// The highest node id that a machine has ever had.
    var lastNodeID: Int
    /// The value of `martlet.metadata.store` for an etcd that somebody else runs.
    var existingEtcd: String?
    var etcdUser: String?
    /// etcd's initial cluster token. A new one gives the machines a new, empty etcd.
    var etcdToken = ""
    /// Whether members without data may form the etcd with this token. Otherwise they can only join it.
    var isEtcdNew = false
    /// The hosts that have lost their member of etcd to another host since the last `cluster finish`. They may still run it.
    var replacedEtcdHosts: [String] = []
    /// If so, the cluster may have existed although `clusterID` is nil: the directory may be a copy from before it was founded.
    var wasEtcdReset = false
    /// Kafka's id of the cluster; nil until it is founded.
    var clusterID: String?
    /// In the folder of a machine, the host for which it is meant.
    var ownHost: String?

    init(name: String, hosts: [String]) {
        id = makeSecret()
        self.name = name
        machines = hosts.enumerated().map { Machine(nodeID: $0.offset + 1, host: $0.element) }
        lastNodeID = hosts.count
        renewEtcdToken()
    }

    var etcdMachines: [Machine] {
        existingEtcd == nil ? machines.filter { Self.etcdNodeIDs.contains($0.nodeID) } : []
    }

    func machine(host: String?) -> Machine? { machines.first { $0.host == host } }

    func etcdAccess(files: PrivateFolder) -> EtcdAccess {
        let endpoints = etcdMachines.map { "\($0.etcdEndpoint)" }.joined(separator: ",")
        return EtcdAccess(store: existingEtcd ?? "etcds://\(endpoints)/\(name)", user: etcdUser, files: files)
    }

    func etcdMemberName(of machine: Machine) -> EtcdMemberName {
        EtcdMemberName(token: etcdToken, nodeID: machine.nodeID, generation: machine.generation)
    }

    mutating func renewEtcdToken() {
        etcdToken = String(makeSecret().prefix(8))
        isEtcdNew = true
    }
}

extension ClusterInventory {
    /// Returns nil if the folder has no inventory.
    init?(in folder: PrivateFolder) throws {
        guard let text = try folder.readIfPresent(Self.fileName) else { return nil }
        let values = try SettingsText(text).values()
        let damage = SetupError("\(folder[Self.fileName]) is incomplete or damaged")
        guard let id = values["id"], let name = values["name"], let etcdToken = values["etcd.token"],
            let revision = values["revision"].flatMap({ Int32($0) }),
            let lastNodeID = values["last.node.id"].flatMap({ Int16($0) }), lastNodeID > 0,
            let isEtcdNew = values["etcd.new"].flatMap({ Bool($0) })
        else { throw damage }
        self.id = id
        self.name = name
        self.revision = Int(revision)
        self.lastNodeID = Int(lastNodeID)
        self.etcdToken = etcdToken
        self.isEtcdNew = isEtcdNew
        machines = (1...Int(lastNodeID)).compactMap { nodeID in
            guard let host = values["machine.\(nodeID)"] else { return nil }
            let generation = values["machine.\(nodeID).generation"].flatMap { UInt16($0) } ?? 0
            return Machine(nodeID: nodeID, host: host, generation: Int(generation))
        }
        existingEtcd = values["etcd.existing"]
        etcdUser = values["etcd.user"]
        replacedEtcdHosts = values["etcd.replaced.hosts", default: ""].split(separator: ",").map { String($0) }
        wasEtcdReset = values["etcd.reset"] == "true"
        clusterID = values["cluster.id"]
        ownHost = values["own.host"]
        guard machines.count >= Self.etcdNodeIDs.count else { throw damage }
    }

    func write(to folder: PrivateFolder) throws {
        var file = SettingsText("# Martlet's commands write this file. Do not change it.\n")
        file.set("id", to: id)
        file.set("name", to: name)
        file.set("revision", to: "\(revision)")
        file.set("own.host", to: ownHost)
        file.set("cluster.id", to: clusterID)
        for machine in machines {
            file.set("machine.\(machine.nodeID)", to: machine.host)
            file.set("machine.\(machine.nodeID).generation", to: "\(machine.generation)")
        }
        file.set("last.node.id", to: "\(lastNodeID)")
        file.set("etcd.existing", to: existingEtcd)
        file.set("etcd.user", to: etcdUser)
        file.set("etcd.token", to: etcdToken)
        file.set("etcd.replaced.hosts", to: replacedEtcdHosts.joined(separator: ","))
        file.set("etcd.reset", to: "\(wasEtcdReset)")
        // A required line comes last, so that a truncated copy is noticed.
        file.set("etcd.new", to: "\(isEtcdNew)")
        try folder.write(file.text, to: Self.fileName)
    }
}
