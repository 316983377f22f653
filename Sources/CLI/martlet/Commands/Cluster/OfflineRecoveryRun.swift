import ArgumentParsing
import Broker
import Bytes
import EtcdStore
import Files
import MartletConfiguration
import Runtime

/// `martlet cluster recover` with the exports of stopped brokers: compares them with etcd, prints the plan, and stores it.
struct OfflineRecoveryRun {
    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    let files: [String]
    let broker: BrokerOptions
    let source: CopyHolder?
    let acceptedMissing: Set<NodeID>
    let isDryRun: Bool
    private let terminal = Terminal.current()

    init(files: [String], broker: BrokerOptions, source: CopyHolder?, acceptedMissing: Set<NodeID>, isDryRun: Bool) {
        (self.files, self.broker, self.source) = (files, broker, source)
        (self.acceptedMissing, self.isDryRun) = (acceptedMissing, isDryRun)
    }

    func run() throws {
        ProcessSetup.ignoreBrokenPipes()
        let exports = try files.map(read)
        let stopped = StoppedBroker(try BrokerConfiguration(try broker.configurationInput()), RealFileSystem())
        let etcd: EtcdContents = try ask(stopped) { recovery, done in recovery.read(then: done) }
        guard let plan = try plan(exports, etcd) else {
            return try terminal.write("there is nothing to recover: etcd has all that the brokers have. Start them\n")
        }
        try terminal.write(plan.text)
        if isDryRun { return try terminal.write("\nnothing was changed: this was a dry run\n") }
        try ask(stopped) { (recovery, done: @escaping (Result<Void, RecoveryProblem>) -> Void) in
            recovery.store(plan) { problem in done(problem.map { .failure($0) } ?? .success(())) }
        }
        try terminal.write("\nthe metadata is in etcd: start the brokers, and delete the exported files\n")
    }

    private func read(_ file: String) throws -> BrokerExport {
        guard let bytes = try RealFileSystem().readAll(file) else { throw ValidationError("there is no file \(file)") }
        do throws(StoredValueError) {
            return try BrokerExport(bytes)
        } catch {
            throw Failure(description: "\(file) cannot be used: \(error). 'martlet cluster export' writes such files")
        }
    }

    /// Prints the comparison. Returns nil if etcd has lost nothing.
    private func plan(_ exports: [BrokerExport], _ etcd: EtcdContents) throws -> RecoveryPlan? {
        do {
            let comparison = try CopyComparison(exports, etcd, from: source)
            try terminal.write(comparison.text + "\n")
            return try RecoveryPlan(comparison, acceptedMissing: acceptedMissing)
        } catch RecoveryRefusal.nothingLost {
            return nil
        } catch let refusal as RecoveryRefusal {
            throw Failure(description: refusal.text)
        }
    }

    /// Runs an event loop until etcd has answered.
    private func ask<Answer>(
        _ stopped: StoppedBroker,
        _ question: (OfflineRecovery, @escaping (Result<Answer, RecoveryProblem>) -> Void) -> Void
    ) throws -> Answer {
        var outcome: Result<Answer, any Error> = .failure(ExitCode.failure)
        try EventLoop.run(name: "etcd") { eventLoop in
            do {
                question(try stopped.makeRecovery(on: eventLoop)) { result in
                    outcome = result.mapError { $0 }
                    eventLoop.stop()
                }
            } catch {
                outcome = .failure(error)
                eventLoop.stop()
            }
        }
        return try outcome.get()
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
