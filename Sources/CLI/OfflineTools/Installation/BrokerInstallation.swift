import MartletFiles
import MartletRuntime

/// The broker's part of a `MachineInstallation`.
struct BrokerInstallation {
    /// The settings as they were last installed, by which later edits on the machine are noticed.
    private static let installedSettings = ".server.properties.installed"
    /// systemd removes this folder when the broker stops.
    private static let runtimeFolder = PrivateFolder(path: "/run/martlet")
    private static let restartMarker = "restart-needed"

    /// Whether the broker runs with other settings than it gets.
    let needsRestart: Bool
    private let source: MachineFolder
    private let service: SystemService
    private let target: PrivateFolder
    private let isFirst: Bool

    /// Checks that nothing on the machine would be lost.
    ///
    /// - Parameter isFirst: whether the machine has no folder installed yet.
    init(_ source: MachineFolder, isFirst: Bool) throws {
        self.source = source
        service = try SystemService("martlet")
        target = PrivateFolder(path: MachinePaths.settings.path, readers: service.group)
        self.isFirst = isFirst
        let isRunning = try service.isRunning()
        let current = try target.readIfPresent(SecurityFolder.serverSettings)
        let changesSettings = try current != source.files.read(SecurityFolder.serverSettings)
        let credentials = try source.files.readIfPresent(ClusterDirectory.bucketCredentials)
        let installedCredentials = try target.readIfPresent(ClusterDirectory.bucketCredentials)
        let changesCredentials = credentials != nil && credentials != installedCredentials
        needsRestart =
            isRunning && (changesSettings || changesCredentials || Self.runtimeFolder.has(Self.restartMarker))

        let currentDirectories = try SettingsText(current ?? "").logDirectories()
        if isFirst {
            if isRunning { throw SetupError("a broker runs on this machine already, which is not one of this cluster") }
            for directory in currentDirectories + source.logDirectories { try checkData(in: directory) }
            try service.checkPorts([source.machine.listeners.clients.port, source.machine.listeners.interBroker.port])
        } else if changesSettings, let current {
            try checkThatSettingsAreUnedited(current)
            for directory in source.logDirectories where !currentDirectories.contains(directory) {
                try checkData(in: directory)
            }
        }
    }

    var plan: String {
        "broker \(source.machine.nodeID) gets its settings and certificates, and is started unless it runs"
    }

    private func checkThatSettingsAreUnedited(_ current: String) throws {
        guard try current != target.readIfPresent(Self.installedSettings) else { return }
        throw SetupError(
            "\(target[SecurityFolder.serverSettings]) was edited on this machine. Make the same changes in the cluster's "
                + "directory, and copy the folder again. If the files still differ then, delete the one on this machine"
        )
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
                    + "move it away")
        }
    }

    func writeFiles() throws {
        let certificates = [SecurityFolder.authorityCertificate, SecurityFolder.brokerCertificate]
        let credentials = [ClusterDirectory.bucketCredentials].filter(source.files.has)
        let keys = certificates + credentials + source.etcdAccess.fileNames
        if isFirst { try keepCopies(of: keys + [SecurityFolder.serverSettings]) }
        if needsRestart { try Self.runtimeFolder.write("", to: Self.restartMarker) }
        try target.copy(keys, from: source.files)
        for directory in source.logDirectories { try service.takeDirectory(directory) }
        try service.writeDropIn(dropIn)
        let settings = try source.files.read(SecurityFolder.serverSettings)
        try target.write(settings, to: SecurityFolder.serverSettings)
        try target.write(settings, to: Self.installedSettings)
        try source.inventory.write(to: target)
    }

    private func keepCopies(of names: [String]) throws {
        let copies = MachinePaths.settings.subfolder("before-installation")
        try copies.copy(names.filter { target.has($0) && !copies.has($0) }, from: target)
    }

    func start() throws { try service.start() }

    /// A broker that ends because etcd has lost its metadata is started again and again, until that is recovered.
    private var dropIn: String {
        let directories = source.logDirectories.map { "\"\($0)\"" }.joined(separator: " ")
        var lines = ["[Unit]", "RequiresMountsFor=\(directories)", "StartLimitIntervalSec=0"]
        lines += ["[Service]", "RuntimeDirectory=martlet", "ReadWritePaths=\(directories)"]
        if let url = source.settings["martlet.remote.url"], url.hasPrefix("file://") {
            lines.append("ReadWritePaths=\"-\(url.dropFirst("file://".count))\"")
        }
        if source.files.has(ClusterDirectory.bucketCredentials) {
            lines.append("Environment=AWS_SHARED_CREDENTIALS_FILE=\(target[ClusterDirectory.bucketCredentials])")
        }
        return lines.map { "\($0)\n" }.joined()
    }
}
