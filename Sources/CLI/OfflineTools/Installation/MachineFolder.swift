import MartletPlainText
import MartletTLS

/// The folder that the operator has copied to a machine.
struct MachineFolder {
    let files: PrivateFolder
    let inventory: ClusterInventory
    let machine: ClusterInventory.Machine
    let settings: [String: String]
    let logDirectories: [String]
    let warnings: [String]

    /// - Throws: if it is no such folder, or an incomplete copy.
    init(path: String) throws {
        files = PrivateFolder(path: absolutePath(path))
        guard let inventory = try ClusterInventory(in: files), let machine = inventory.machine(host: inventory.ownHost)
        else {
            throw SetupError("\(path) is not the folder of a machine. 'martlet cluster init' writes one for each host")
        }
        self.inventory = inventory
        self.machine = machine
        let text = try SettingsText(files.read(SecurityFolder.serverSettings))
        settings = try text.values()
        logDirectories = try text.logDirectories()
        warnings = try text.checkForBroker(path: files[SecurityFolder.serverSettings])
        try checkSettings()
        try checkCertificates()
    }

    var hasEtcdMember: Bool { inventory.etcdMachines.contains(machine) }

    var etcdAccess: EtcdAccess { inventory.etcdAccess(files: files) }

    /// - Throws: if the machine has the folder of another cluster or broker, or a newer one.
    func checkThatItSucceeds(_ installed: ClusterInventory) throws {
        let installedNodeID = installed.machine(host: installed.ownHost)?.nodeID
        guard installed.id == inventory.id, installedNodeID == machine.nodeID else {
            throw SetupError(
                "this machine is set up as another broker or from another directory, for a cluster \(installed.name). "
                    + "If that is no longer needed, stop martlet and martlet-etcd, and move away /etc/martlet and the data"
            )
        }
        guard installed.revision <= inventory.revision else {
            throw SetupError("\(files.path) is older than what this machine has: copy the folder again")
        }
    }

    /// A broker without these lines would serve an empty cluster of its own, or take the place of another broker.
    private func checkSettings() throws {
        let required = ["node.id": "\(machine.nodeID)", "martlet.metadata.store": etcdAccess.store]
        for (key, value) in required where settings[key] != value {
            throw SetupError("\(files[SecurityFolder.serverSettings]) has to have the line \(key)=\(value)")
        }
    }

    private func checkCertificates() throws {
        var keyStores = [SecurityFolder.brokerCertificate]
        var trustStores = [SecurityFolder.authorityCertificate]
        if hasEtcdMember { keyStores.append(ClusterDirectory.memberCertificate) }
        if settings["martlet.metadata.store.key.file"] != nil { keyStores.append(EtcdAccess.certificate) }
        if settings["martlet.metadata.store.ca.file"] != nil { trustStores.append(EtcdAccess.authority) }
        do {
            for path in keyStores.map({ files[$0] }) {
                _ = try TLSSettings({ $0 == "ssl.keystore.location" ? path : nil }).identities()
            }
            for path in trustStores.map({ files[$0] }) {
                _ = try TLSSettings({ $0 == "ssl.truststore.location" ? path : nil }).authorities()
            }
        } catch {
            throw SetupError("\(error). Copy the folder again")
        }
    }
}
