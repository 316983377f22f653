import Admin
import ArgumentParsing
import Broker
import Bytes
import CommandSession
import EtcdStore
import Files
import KafkaClientCore
import MartletConfiguration
import OfflineTools
import Runtime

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

    /// The offset of the newest record in the metadata of each broker that answers.
    private typealias Offsets = [Int32: Int64]

    /// How long the brokers may take to follow the recovered metadata.
    private static let followTimeout = Interval.seconds(30)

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
            session.client.describeCluster(topics: []) { result in
                switch result {
                case .success(let cluster):
                    let brokers = cluster.brokers.keys.sorted()
                    session.admin.cluster.metadataOffsets(of: brokers[...]) { choose(among: brokers, $0, session) }
                case .failure(let error) where error.isOfConnection:
                    session.refuse(
                        "no broker answers: \(error)",
                        "If none runs, give this command the file that 'martlet cluster export' writes for each broker."
                    )
                case .failure(let error): session.fail(error)
                }
            }
        }
    }

    private func recoverFromFiles() throws {
        let terminal = Terminal.current()
        ProcessSetup.ignoreBrokenPipes()
        let exports = try files.map(read)
        let stopped = StoppedBroker(try BrokerConfiguration(try broker.configurationInput()), RealFileSystem())
        let missing = Set((acceptMissing?.ids ?? []).map { NodeID($0) })
        let recovery = OfflineRecoveryRun(stopped, source: source?.holder, acceptedMissing: missing) {
            try terminal.write($0)
        }
        try recovery.run(exports, isDryRun: dryRun)
    }

    private func read(_ file: String) throws -> BrokerExport {
        guard let bytes = try RealFileSystem().readAll(file) else { throw ValidationError("there is no file \(file)") }
        do throws(StoredValueError) {
            return try BrokerExport(bytes)
        } catch {
            throw OfflineRecoveryRun.Failure(
                description: "\(file) cannot be used: \(error). 'martlet cluster export' writes such files")
        }
    }

    private func choose(among brokers: [Int32], _ offsets: Offsets, _ session: ClusterSession) {
        for broker in brokers {
            let state = offsets[broker].map { "has the metadata up to record \($0)" } ?? "does not answer"
            session.write("broker \(broker) \(state)\n")
        }
        let newest = brokers.first { offsets[$0] == offsets.values.max() }
        guard let source = from ?? newest, let offset = offsets[source] else {
            return session.refuse(from.map { "there is no running broker \($0)" } ?? "no broker answers", nil)
        }
        store(from: source, isTrial: true, session) {
            guard from != nil || offsets.count == brokers.count else {
                return session.refuse(
                    "a broker that does not answer may have newer metadata",
                    "If it has stopped, go on without it: \(session.hint("martlet cluster recover --from \(source)"))")
            }
            for broker in offsets.filter({ $0.value > offset }).keys.sorted() {
                session.write("broker \(broker) has newer metadata than broker \(source): the recovery stops it\n")
            }
            if dryRun {
                session.write("etcd has lost metadata: broker \(source) would store its own there\n")
                return session.finish()
            }
            store(from: source, isTrial: false, session) {
                session.write("broker \(source) has stored its metadata in etcd\n")
                let following = offsets.filter { $0.value <= offset }.keys.sorted()
                wait(for: following, toPass: offset, until: session.eventLoop.now + Self.followTimeout, session)
            }
        }
    }

    private func store(from broker: Int32, isTrial: Bool, _ session: ClusterSession, then: @escaping () -> Void) {
        session.call({ session.admin.settings.recoverMetadata(from: broker, isTrial: isTrial, completion: $0) }) {
            then()
        }
    }

    private func wait(for brokers: [Int32], toPass offset: Int64, until end: MonotonicTime, _ session: ClusterSession) {
        session.admin.cluster.metadataOffsets(of: brokers[...]) { offsets in
            let behind = brokers.filter { offsets[$0, default: offset] <= offset }
            guard let late = behind.first else {
                session.write("the brokers follow the metadata in etcd again\n")
                return session.finish()
            }
            guard session.eventLoop.now < end else {
                return session.refuse("broker \(late) does not follow the metadata yet", "Its log says why.")
            }
            session.eventLoop.schedule(after: .milliseconds(200)) {
                wait(for: behind, toPass: offset, until: end, session)
            }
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
