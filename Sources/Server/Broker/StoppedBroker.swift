import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletControlPlane
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletRuntime

/// A broker that does not run, as the commands of an offline recovery see it: its log directories, and its way to etcd.
package struct StoppedBroker {
    let configuration: BrokerConfiguration
    let fileSystem: any FileSystem

    package init(_ configuration: BrokerConfiguration, fileSystem: any FileSystem) {
        self.configuration = configuration
        self.fileSystem = fileSystem
    }

    /// Reads the log directories, and changes nothing in them. Blocks.
    ///
    /// - Parameter warn: is called for each directory and each file that is left out.
    /// - Throws: if the broker runs, no directory has been used by it, or a log cannot be read.
    package func export(warn: (String) -> Void) throws -> BrokerExport {
        var export: BrokerExport?
        for path in configuration.logDirectories {
            guard try LogDirectory.isFormatted(path, fileSystem) else {
                warn("\(path) is left out: it has no \(LogDirectory.metaProperties)")
                continue
            }
            let directory = try LogDirectory.open(
                path, fileSystem, clusterID: export?.clusterID, nodeID: export?.node.rawValue, newID: .zero)
            defer { directory.release() }
            var known = export ?? BrokerExport(node: NodeID(directory.nodeID), clusterID: directory.clusterID ?? "")
            known.directories.append(directory.id)
            known.logs += try logs(in: directory)
            readMetadata(in: path, into: &known, warn: warn)
            export = known
        }
        guard let export else {
            throw StartupError(
                .configuration, "there is no log directory: name the broker's by --config FILE or --data DIR")
        }
        return export
    }

    /// Makes the recovery of the etcd that the broker's settings name.
    ///
    /// - Throws: if the settings name no etcd, or its files cannot be read.
    package func makeRecovery(on loop: EventLoop) throws -> OfflineRecovery {
        guard let store = configuration.metadataStore else {
            throw StartupError(
                .configuration,
                "the settings name no etcd: give a broker's file by --config FILE, or add "
                    + "--set martlet.metadata.store=etcd://HOST:PORT/NAME")
        }
        let settings = try ClusterSettings(store, makeClient: nil, fileSystem: fileSystem)
        return OfflineRecovery(
            try settings.makeClient(loop), timers: EventLoopTimers(loop), random: ProcessRandomNumberGenerator(),
            settings: EtcdMetadataLog.Settings(prefix: settings.address.prefix))
    }

    private func logs(in directory: LogDirectory) throws -> [ReplicaLog] {
        let partitions = try directory.partitions().partitions
        let recoveryPoints = try OffsetCheckpoint.recoveryPoint.read(in: directory.path, for: partitions, fileSystem)
        let starts = try OffsetCheckpoint.logStartOffset.read(in: directory.path, for: partitions, fileSystem)
        let replay = try WriteAheadReplay(
            in: directory.path, partitions: partitions, recoveryPoints: recoveryPoints ?? [:], fileSystem)
        return try partitions.map { found in
            let end = try LogEnd(
                of: found.path, recoveryPoint: recoveryPoints?[found.partition], fileSystem, after: replay)
            let start = end.start(checkpointed: starts?[found.partition])
            return ReplicaLog(
                partition: found.partition, topicID: found.topicID ?? .zero,
                startOffset: min(start, end.offset), endOffset: end.offset,
                epochs: end.epochs.map { ReplicaLog.EpochStart(epoch: $0.epoch, offset: $0.startOffset) })
        }
    }

    /// Keeps the newest files of all directories: a directory that was full or missing has older ones.
    private func readMetadata(in path: String, into export: inout BrokerExport, warn: (String) -> Void) {
        let copyFile = MetadataCopyFile(in: path, fileSystem)
        let entryFile = NewestEntryFile(in: path, fileSystem)
        do {
            let known = export.copy?.newest ?? .none
            if let copy = try copyFile.read(), known.position.precedes(copy.newest.position) { export.copy = copy }
        } catch {
            warn("\(copyFile.path) is left out: \(error)")
        }
        do {
            if let entry = try entryFile.read(), export.followed.position.precedes(entry.position) {
                export.followed = entry
            }
        } catch {
            warn("\(entryFile.path) is left out: \(error)")
        }
    }
}
