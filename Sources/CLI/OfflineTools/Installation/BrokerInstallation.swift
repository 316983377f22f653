import MartletFiles
import MartletRuntime
import MartletTextFormats

/// The broker's part of a `MachineInstallation`.
struct BrokerInstallation {
    static let settingsFolder = PrivateFolder(path: "/etc/martlet")
    /// The settings as they were last installed, by which later edits on the machine are noticed.
    private static let installedSettings = ".server.properties.installed"

    /// Whether the broker runs with other settings than it gets.
    let needsRestart: Bool
    private let source: MachineFolder
    private let service: SystemService
    private let target: PrivateFolder
    private let isRunning: Bool

    /// Checks that nothing on the machine would be lost.
    ///
    /// - Parameter isFirst: whether the machine has no folder installed yet.
    init(_ source: MachineFolder, isFirst: Bool) throws {
        self.source = source
        service = try SystemService("martlet")
        target = PrivateFolder(path: Self.settingsFolder.path, readers: service.group)
        isRunning = try service.isRunning()
        let current = try target.readIfPresent(SecurityFolder.serverSettings)
        let changesSettings = try current != source.files.read(SecurityFolder.serverSettings)
        needsRestart = isRunning && changesSettings
        if isFirst {
            if isRunning { throw SetupError("a broker runs on this machine already, which is not one of this cluster") }
            for directory in logDirectories { try checkData(in: directory) }
            try service.checkPorts([source.machine.listeners.clients.port, source.machine.listeners.interBroker.port])
        } else if changesSettings, current != nil, try current != target.readIfPresent(Self.installedSettings) {
            throw SetupError(
                "\(target[SecurityFolder.serverSettings]) was edited on this machine. Make the same changes in the cluster's "
                    + "directory, and copy the folder again. If the files still differ then, delete the one on this machine"
            )
        }
    }

    var plan: String {
        "broker \(source.machine.nodeID) gets its settings and certificates, and \(isRunning ? "keeps running" : "is started")"
    }

    private var logDirectories: [String] {
        (source.settings["log.dirs"] ?? "").split(separator: ",").map { String($0).trimmed }
    }

    /// A volume of this very broker may have outlived its machine.
    private func checkData(in directory: String) throws {
        let fileSystem = RealFileSystem()
        guard try fileSystem.status(directory) != nil else { return }
        guard try fileSystem.list(directory).contains(where: { $0 != "lost+found" }) else { return }
        let meta = try SettingsText(PrivateFolder(path: directory).readIfPresent("meta.properties") ?? "").values()
        let isOfCluster = source.inventory.clusterID != nil && meta["cluster.id"] == source.inventory.clusterID
        guard isOfCluster, meta["node.id"] == "\(source.machine.nodeID)" else {
            throw SetupError(
                "\(directory) has data that is not that of broker \(source.machine.nodeID) of \(source.inventory.name): "
                    + "move it away, or choose another log.dirs in the folder's server.properties")
        }
    }

    func writeFiles() throws {
        let certificates = [SecurityFolder.authorityCertificate, SecurityFolder.brokerCertificate]
        let credentials = [ClusterDirectory.bucketCredentials].filter(source.files.has)
        try target.copy(certificates + credentials + source.etcdAccess.fileNames, from: source.files)
        for directory in logDirectories { try service.takeDirectory(directory) }
        try service.writeDropIn(dropIn)
        let settings = try source.files.read(SecurityFolder.serverSettings)
        try target.write(settings, to: SecurityFolder.serverSettings)
        try target.write(settings, to: Self.installedSettings)
        try source.inventory.write(to: target)
    }

    func start() throws { try service.start() }

    /// A broker that ends because etcd has lost its metadata is started again and again, until that is recovered.
    private var dropIn: String {
        let directories = logDirectories.map { "\"\($0)\"" }.joined(separator: " ")
        var lines = ["[Unit]", "RequiresMountsFor=\(directories)", "StartLimitIntervalSec=0"]
        lines += ["[Service]", "ReadWritePaths=\(directories)"]
        if let url = source.settings["martlet.remote.url"], url.hasPrefix("file://") {
            lines.append("ReadWritePaths=\"-\(url.dropFirst("file://".count))\"")
        }
        if source.files.has(ClusterDirectory.bucketCredentials) {
            lines.append("Environment=AWS_SHARED_CREDENTIALS_FILE=\(target[ClusterDirectory.bucketCredentials])")
        }
        return lines.map { "\($0)\n" }.joined()
    }
}
