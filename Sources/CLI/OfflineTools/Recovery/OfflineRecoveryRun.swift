import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletEtcdStore
import MartletFiles
import MartletRuntime

/// `martlet cluster recover` with the exports of stopped brokers: compares them with etcd, reports the plan, and stores it.
package struct OfflineRecoveryRun {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String

        package init(description: String) { self.description = description }
    }

    package enum Outcome: String { case unchanged, planned, recovered }

    private let stopped: StoppedBroker
    private let source: CopyHolder?
    private let acceptedMissing: Set<NodeID>
    private let report: (String) throws -> Void

    /// - Parameters:
    ///   - stopped: a broker whose settings say where etcd is.
    ///   - report: is given the text for the user, piece by piece. An error of it ends the recovery.
    package init(
        _ stopped: StoppedBroker, source: CopyHolder?, acceptedMissing: Set<NodeID>,
        report: @escaping (String) throws -> Void
    ) {
        self.stopped = stopped
        self.source = source
        self.acceptedMissing = acceptedMissing
        self.report = report
    }

    package func run(_ exports: [BrokerExport], isDryRun: Bool) throws -> Outcome {
        let etcd: EtcdContents = try wait(stopped) { recovery, done in recovery.read(completion: done) }
        guard let plan = try plan(exports, etcd) else {
            try report("there is nothing to recover: etcd has all that the brokers have. Start them\n")
            return .unchanged
        }
        try report(plan.text)
        if isDryRun {
            try report("\nnothing was changed: this was a dry run\n")
            return .planned
        }
        try wait(stopped) { (recovery, done: @escaping (Result<Void, RecoveryProblem>) -> Void) in
            recovery.store(plan) { problem in done(problem.map { .failure($0) } ?? .success(())) }
        }
        try report("\nthe metadata is in etcd: start the brokers, and delete the exported files\n")
        return .recovered
    }

    /// Reports the comparison. Returns nil if etcd has lost nothing.
    private func plan(_ exports: [BrokerExport], _ etcd: EtcdContents) throws -> RecoveryPlan? {
        do {
            let comparison = try CopyComparison(exports, etcd, from: source)
            try report(comparison.text + "\n")
            return try RecoveryPlan(comparison, acceptedMissing: acceptedMissing, now: .current())
        } catch RecoveryRefusal.nothingLost {
            return nil
        } catch let refusal as RecoveryRefusal {
            throw Failure(description: refusal.text)
        }
    }

    /// Runs an event loop until etcd has responded.
    private func wait<Response>(
        _ stopped: StoppedBroker,
        _ request: (OfflineRecovery, @escaping (Result<Response, RecoveryProblem>) -> Void) -> Void
    ) throws -> Response {
        try runEventLoop { eventLoop, finish in
            request(try stopped.makeRecovery(on: eventLoop)) { result in finish(result.mapError { $0 }) }
        }
    }
}
