import MartletAdminCore
import MartletArgumentParsing
import MartletBroker
import MartletBytes
import MartletCommandSession
import MartletConfiguration
import MartletEtcdStore
import MartletFiles
import MartletOfflineTools
import MartletRuntime
import MartletTextFormats

struct ClusterRecoverCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "recover", abstract: "Store the brokers' metadata in an etcd that has lost it",
            discussion: """
                Use it after etcd was restored from a backup, or has lost its data. Nothing is changed if etcd has lost \
                nothing. If the command is interrupted, run it again.

                While brokers run, leave them running, and give no files. The broker with the newest metadata stores it in \
                etcd, and the others take it up while they serve.

                If no broker runs, give the file that 'martlet cluster export' writes for each broker, and the settings of \
                one broker, which say where etcd is. The command compares the copies of the metadata, prints its plan, and \
                stores the newest copy. The replicas with the newest logs lead when the brokers start.
                """,
            examples: [
                Example("show which running broker has the newest metadata", "martlet cluster recover --dry-run"),
                Example("store that metadata in etcd", "martlet cluster recover"),
                Example(
                    "when no broker runs",
                    "martlet cluster recover broker-*.export --config /etc/martlet/server.properties"),
            ], seeAlso: ["martlet cluster export", "martlet cluster brokers"])
    }

    @Argument(isRequired: false, valueName: "FILE", kind: .file, help: "The exports of stopped brokers.")
    var files: [String]
    @Option(
        name: .customLong("from"), valueName: "NODE",
        help: """
            The broker whose metadata is stored, by its node.id; with files also 'etcd'. Changes that it lacks are given up, \
            and running brokers that have them stop.
            """)
    var source: CopyHolderArgument?
    @Option(valueName: "NODES", help: "With files: go on although the export or the copy of these brokers is missing.")
    var acceptMissing: BrokersArgument?
    @Flag(help: "Only show what would be stored.")
    var dryRun = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options, without files") var connection: ClusterOptions
    @OptionGroup(title: "Settings of a broker, with files") var broker: BrokerOptions

    private var from: Int32? { source?.broker }

    func validate() throws {
        guard files.isEmpty, !broker.isEmpty || acceptMissing != nil || source?.holder == .etcd else { return }
        throw ValidationError(
            "the settings of a broker, --accept-missing and --from etcd need the files of stopped brokers",
            hint: "'martlet cluster export' writes them.")
    }

    func run() throws {
        guard files.isEmpty else { return try recoverFromFiles() }
        try ClusterSession.run(connection) { session in
            let recovery = OnlineRecovery(from: from, isDryRun: dryRun, client: session.client) { show($0, session) }
            let outcome = try session.call(recovery.start)
            try conclude(outcome, session)
        }
    }

    private func recoverFromFiles() throws {
        let terminal = Terminal.current()
        ProcessSetup.ignoreBrokenPipes()
        let exports = try files.map(read)
        let stopped = StoppedBroker(
            try BrokerConfiguration(try broker.configurationInput()), fileSystem: RealFileSystem())
        let missing = Set((acceptMissing?.ids ?? []).map { NodeID($0) })
        let recovery = OfflineRecoveryRun(stopped, source: source?.holder, acceptedMissing: missing) {
            if output.json { terminal.writeError($0) } else { try terminal.write($0) }
        }
        let outcome = try recovery.run(exports, isDryRun: dryRun)
        try terminal.write(output.choose("", result: outcome.rawValue))
    }

    private func read(_ file: String) throws -> BrokerExport {
        guard let export = try ExportFile(file).read() else { throw ValidationError("there is no file \(file)") }
        return export
    }

    private func show(_ event: OnlineRecovery.Event, _ session: ClusterSession) {
        switch event {
        case .examined(let broker, let offset):
            let state = offset.map { "has the metadata up to record \($0)" } ?? "does not respond"
            session.write(
                output.choose(
                    "broker \(broker) \(state)\n", result: "examined",
                    ["broker": .integer(broker), "metadataOffset": .nullable(offset)]))
        case .newerThanSource(let broker, let source):
            session.write(
                output.choose(
                    "broker \(broker) has newer metadata than broker \(source): the recovery stops it\n",
                    result: "newer", ["broker": .integer(broker)]))
        case .stored(let source):
            session.write(
                output.choose(
                    "broker \(source) has stored its metadata in etcd\n", result: "stored", ["broker": .integer(source)]
                ))
        }
    }

    private func conclude(_ outcome: OnlineRecovery.Outcome, _ session: ClusterSession) throws {
        switch outcome {
        case .unreachable(let error):
            throw CommandFailure(
                "no broker responds: \(error)",
                advice: "If none runs, give this command the file that 'martlet cluster export' writes for each broker."
            )
        case .noSource: throw CommandFailure(from.map { "there is no running broker \($0)" } ?? "no broker responds")
        case .uncertainSource(let source):
            throw CommandFailure(
                "a broker that does not respond may have newer metadata",
                advice:
                    "If it has stopped, go on without it: \(session.hint("martlet cluster recover --from \(source)"))")
        case .wouldStore(let source):
            session.write(
                output.choose(
                    "etcd has lost metadata: broker \(source) would store its own there\n", result: "planned",
                    ["broker": .integer(source)]))
        case .lagging(let broker):
            throw CommandFailure("broker \(broker) does not follow the metadata yet", advice: "Its log says why.")
        case .recovered:
            session.write(output.choose("the brokers follow the metadata in etcd again\n", result: "recovered"))
        }
    }
}

/// A broker by its id, or `etcd`.
struct CopyHolderArgument: ExpressibleByArgument {
    let holder: CopyHolder

    init(argument: String) throws(InvalidArgument) {
        if argument == "etcd" {
            holder = .etcd
        } else if let id = Int32(argument), id >= 0 {
            holder = .broker(NodeID(id))
        } else {
            throw InvalidArgument("must be the node.id of a broker, or etcd")
        }
    }

    var argumentText: String { broker.map { "\($0)" } ?? "etcd" }

    var broker: Int32? { if case .broker(let id) = holder { id.rawValue } else { nil } }
}
