import MartletAdminCore
import MartletArgumentParsing
import MartletBroker
import MartletBytes
import MartletCommandSession
import MartletConfiguration
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletOfflineTools
import MartletPlainText
import MartletTextFormats

struct ClusterExportCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "export", abstract: "Write what 'cluster recover' needs of a stopped broker into a file",
            discussion: """
                Run it on the machine of each broker, with the settings of that broker. The file has the broker's copy of the \
                metadata, and where each of its logs ends. It has no records. It has the credentials of users and the \
                passwords of mirrors: only its owner may read it, and it should be deleted after the recovery.

                The log directories are not changed.
                """,
            examples: [
                Example(
                    "for the broker of this machine",
                    "martlet cluster export broker-1.export --config /etc/martlet/server.properties")
            ], seeAlso: ["martlet cluster recover"])
    }

    @Argument(valueName: "FILE", kind: .file, help: "The file to write.")
    var file: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Settings of the broker") var broker: BrokerOptions

    func run() throws {
        let terminal = Terminal.current()
        let fileSystem = RealFileSystem()
        guard try ExportFile(file).isReplaceable() else {
            throw ValidationError("\(file) exists, and is no export of a broker: choose another name")
        }
        let stopped = StoppedBroker(try BrokerConfiguration(try broker.configurationInput()), fileSystem: fileSystem)
        let export = try stopped.export { terminal.writeError("warning: \($0)\n") }
        try fileSystem.replacePrivate(file, with: export.encoded)
        let metadata = export.copy.map { "the metadata up to record \($0.newest.position.offset)" }
        try terminal.write(
            output.choose(
                "\(file) has broker \(export.node): \(metadata ?? "no copy of the metadata"), and the ends of "
                    + "\(counted(export.logs.count, "log"))\n", result: "exported",
                [
                    "file": .string(file), "broker": .integer(export.node.rawValue),
                    "metadataOffset": .nullable(export.copy?.newest.position.offset),
                    "logs": .integer(export.logs.count),
                ]))
    }
}
