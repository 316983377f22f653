import Glibc
import MartletFiles
import MartletRuntime

/// `martlet machine install`: brings this machine in line with its folder, and starts what does not run.
///
/// It deletes no data, and stops no broker. Each step looks at what the machine has, so it can be repeated after an interruption.
package struct MachineInstallation {
    private let broker: BrokerInstallation
    private let member: EtcdMemberInstallation?
    private let source: MachineFolder
    /// It is held until the process ends.
    private let lock: any FileLock

    /// Checks the folder, the machine and etcd, and changes nothing.
    ///
    /// - Parameter timeout: how long to wait for etcd in each step.
    package init(folder path: String, timeout: Interval) throws {
        source = try MachineFolder(path: path)
        let host = source.machine.host
        guard try MachineHost.isLocal(host) else {
            throw SetupError(
                "\(path) is the folder of \(host), which is no address of this machine (\(ProcessSetup.hostName)). "
                    + "If this machine replaces that one, 'martlet machine replace' writes its folder")
        }
        guard geteuid() == 0 else { throw SetupError("only root can install services: run the command with sudo") }
        guard access("/run/systemd/system", F_OK) == 0 else { throw SetupError("this machine does not run systemd") }
        lock = try MachinePaths.installation.lock()
        let installed = try ClusterInventory(in: MachinePaths.settings)
        if let installed { try source.checkThatItSucceeds(installed) }
        broker = try BrokerInstallation(source, isFirst: installed == nil)
        member = source.hasEtcdMember ? try EtcdMemberInstallation(source, timeout: timeout) : nil
    }

    /// What `run` does, in a sentence for each service.
    package var plan: [String] { [member?.plan, broker.plan].compactMap { $0 } }

    /// What the broker would log about its settings, such as a misspelt name.
    package var warnings: [String] { source.warnings }

    package var host: String { source.machine.host }

    /// Whether the broker runs with other settings than it gets.
    package var needsRestart: Bool { broker.needsRestart }

    package func run() throws {
        try broker.writeFiles()
        try member?.run()
        try broker.start()
    }
}
