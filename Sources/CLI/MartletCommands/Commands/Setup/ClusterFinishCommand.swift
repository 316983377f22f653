import Glibc
import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletOfflineTools
import MartletPlainText
import MartletRuntime
import MartletServerAdmin
import MartletTextFormats

struct ClusterFinishCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "finish", abstract: "Finish a set-up or a recovery, and wait until all machines serve",
            discussion: """
                The first call founds the cluster in etcd, for which the brokers are waiting. No later call does, even if etcd \
                is empty. The command also creates a profile with the cluster's name, which logs in as admin.
                """,
            examples: [Example("after 'machine install' on each machine", "martlet cluster finish production")],
            seeAlso: ["martlet cluster init", "martlet machine install"])
    }

    @OptionGroup var options: ClusterDirectoryOptions
    @Option(unit: .seconds, help: "How long to wait for etcd, and then for the brokers.")
    var timeout: Int32 = 300
    @Flag(help: "Found the cluster although etcd was reset. Use it only if the cluster has never run.")
    var new = false

    func run() throws {
        let directory = try options.open()
        let notice = WaitNotice(.current())
        try directory.finishSetup(
            timeout: .seconds(Int64(timeout)), isKnownToBeNew: new, onWait: { notice.show([$0]) },
            warn: { Terminal.current().warn($0) })
        try createProfile(for: directory)
        try waitForBrokers(of: directory)
        let console = HostPort(host: directory.hosts[0], port: ClusterInitialization.consolePort)
        var text = """
            The cluster \(directory.name) serves on \(counted(directory.hosts.count, "machine")), and all replicas are in sync.
            Commands use it after 'martlet profile use \(directory.name)'.
            Its console is at https://\(console), and the password of admin is in \(directory.passwordFile).

            """
        if let file = directory.metricsPasswordFile {
            text += "Prometheus reads /metrics there as the user prometheus, whose password is in \(file).\n"
        }
        try Terminal.current().write(
            options.output.choose(text, result: "finished", ["profile": .string(directory.name)]))
    }

    private func waitForBrokers(of directory: ClusterDirectory) throws {
        var connection = ClusterOptions()
        connection.profile = directory.name
        try connection.chooseCluster(given: nil)
        try ClusterSession.run(connection) { session in
            let check = RepeatedCheck(session: session, repeats: true, limit: .seconds(Int64(timeout)))
            let response = try check.run { completion in
                session.admin.cluster.check(CheckClusterRequest()) { result in
                    completion(result.map { $0.requiring(brokers: directory.hostsByNodeID) })
                }
            }
            guard response.obstacles.isEmpty else {
                throw CommandFailure(
                    "the time is up: \(response.reasons.joined(separator: "; "))",
                    advice:
                        "Run the command again to wait longer. If a broker does not start, 'journalctl -u martlet' there says why."
                )
            }
        }
    }

    /// A profile of this name is replaced only if its file is gone, as after the directory was moved.
    private func createProfile(for directory: ClusterDirectory) throws {
        let profiles = try Profiles()
        let profile = Profiles.Profile(name: directory.name, commandConfig: directory.commandConfig)
        guard let existing = profiles.all.first(where: { $0.name == profile.name }) else {
            return try profiles.save(adding: profile)
        }
        if existing.commandConfig == profile.commandConfig { return }
        guard let file = existing.commandConfig, access(file, F_OK) != 0 else {
            throw ValidationError(
                "the profile '\(profile.name)' has other settings than \(directory.commandConfig): "
                    + "rename it in \(Profiles.path), and run this command again")
        }
        try profiles.save(replacing: profile)
    }
}

extension CheckClusterResponse {
    /// The cluster does not miss a broker that has never joined it.
    fileprivate func requiring(brokers hosts: [Int: String]) -> CheckClusterResponse {
        var response = self
        for (id, host) in hosts.sorted(by: <) where !brokers.contains(where: { $0.brokerId == id }) {
            response.obstacles.append(
                Obstacle(code: "machine.absent", reason: "no broker serves on \(host)", remaining: 1))
        }
        return response
    }
}
