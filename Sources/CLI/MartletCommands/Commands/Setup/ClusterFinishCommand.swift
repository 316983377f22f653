import Glibc
import MartletArgumentParsing
import MartletCommandSession
import MartletOfflineTools
import MartletRuntime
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

    func run() throws {
        let directory = try options.open()
        let notice = WaitNotice(.current())
        try directory.finishSetup(timeout: .seconds(Int64(timeout))) { notice.show([$0]) }
        try createProfile(for: directory)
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
