import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletMetadata
import MartletPlainText
import MartletTextFormats

/// Shows a plan, and the progress of its `Reassignment`.
struct ReassignmentRun {
    enum Ending {
        case done
        /// The plan keeps the numbers of replicas, and partitions have grown meanwhile. It has to be made again.
        case outgrown
    }

    private let session: ClusterSession
    /// Printed when everything is done.
    private let conclusion: String
    private let output: OutputOptions
    private let progress: ProgressLine
    private let notice: WaitNotice

    private init(_ session: ClusterSession, conclusion: String, _ output: OutputOptions) {
        self.session = session
        self.conclusion = conclusion
        self.output = output
        progress = ProgressLine(session: session, verb: "moved")
        notice = WaitNotice(session.terminal)
    }

    static func run(
        _ plan: ReassignmentPlan, _ session: ClusterSession, at level: FormatLevel, options: PlanOptions,
        conclusion: String, electsAll: Bool = false, follows: (TopicPartition) -> Bool = { _ in true }
    ) throws -> Ending {
        let reassignment = Reassignment(
            plan, client: session.client, bytesPerSecond: options.throttle?.bytesPerSecond,
            hasOwnOptions: level.hasReassignmentThrottles, electsAll: electsAll, follows: follows)
        let moves = plan.moves
        let elections = reassignment.elections
        let followed = reassignment.followed
        let output = options.output
        var text = moves.isEmpty ? "" : plan.text
        if !elections.isEmpty {
            text += "\(counted(elections.count, "partition")) will switch to the preferred leader\n"
        }
        session.write(
            output.choose(
                text, result: "planned", ["moves": .array(moves.map(\.json)), "elections": .integer(elections.count)]))
        for obstacle in plan.obstacles {
            session.terminal.writeError("\(session.terminal.errorStyle.yellow("warning")): \(obstacle)\n")
        }
        // An obstacle means that the cluster will not be balanced after these moves.
        let conclusion = plan.obstacles.isEmpty ? conclusion : "nothing more can move at present"
        if moves.isEmpty, followed.isEmpty, elections.isEmpty {
            let summary = plan.obstacles.isEmpty ? "nothing has to move: \(conclusion)" : "nothing can move at present"
            session.write(output.choose("\(summary)\n", result: "unchanged"))
            return .done
        }
        if options.dryRun {
            let summary =
                moves.isEmpty && elections.isEmpty
                ? "\(counted(followed.count, "partition")) \(followed.count == 1 ? "is" : "are") moving already\n"
                : "nothing was changed; leave out --dry-run to do it\n"
            if level.hasReassignmentThrottles { try checkMoves(of: plan, session) }
            session.terminal.writeError(summary)
            return .done
        }
        let run = ReassignmentRun(session, conclusion: conclusion, output)
        session.onInterrupt = { run.interrupted(isThrottled: reassignment.isThrottled) }
        reassignment.measuresProgress = session.terminal.showsProgress
        let outcome = try session.call { reassignment.start(report: run.show, completion: $0) }
        return try run.conclude(outcome)
    }

    /// Fails if the brokers would refuse a move.
    private static func checkMoves(of plan: ReassignmentPlan, _ session: ClusterSession) throws {
        let refusals = try session.call { session.admin.reassignments.refusals(of: plan, completion: $0) }
        for refusal in refusals { session.report(refusal) }
        guard refusals.isEmpty else { throw ExitCode.failure }
    }

    private func show(_ event: Reassignment.Event) {
        switch event {
        case .failed(let error):
            progress.clear()
            session.report(error)
        case .waiting(let dead, let demoted, let offline):
            var reasons = dead.map { "broker \($0) is dead" } + demoted.compactMap(\.demotionNotice)
            if let first = offline.first {
                let command = session.hint("martlet topic describe \(first.topic)")
                reasons.append(
                    "there is no leader to replicate \(named(offline.map(\.description))) from ('\(command)' says why)")
            }
            notice.show(reasons, clearing: progress)
        case .throttleShared:
            session.terminal.writeError(
                "note: another throttled move uses these brokers; the lower rate applies to both\n")
        case .progress(let moved, let total, let replicatedBytes, let totalBytes):
            progress.show(
                "\(grouped(moved)) of \(counted(total, "partition")) moved, \(byteCountText(replicatedBytes)) of "
                    + "\(byteCountText(totalBytes)) replicated")
        }
    }

    private func interrupted(isThrottled: Bool) {
        progress.clear()
        session.terminal.writeError(
            """
            The brokers go on\(isThrottled ? ", within the limit of --throttle" : ""). Run the same command again to see \
            the progress, or stop them: \(session.hint("martlet cluster cancel"))

            """)
        session.interrupt()
    }

    private func conclude(_ outcome: Reassignment.Outcome) throws -> Ending {
        switch outcome {
        case .refused: throw ExitCode.failure
        case .outgrown:
            progress.clear()
            session.terminal.writeError(
                "note: partitions have got more replicas meanwhile, so the plan is made again\n")
            return .outgrown
        case .diverted(let partitions):
            progress.clear()
            let names = partitions.prefix(5).map(\.description).joined(separator: ", ")
            throw CommandFailure(
                "\(counted(partitions.count, "partition")) did not arrive: \(names)\(partitions.count > 5 ? ", …" : "")",
                advice: "Somebody has cancelled the move, or has moved them elsewhere.")
        case .arrived(let count, let hadFailures):
            progress.clear()
            if hadFailures { throw ExitCode.failure }
            let moved = count == 0 ? "" : "moved \(counted(count, "partition")): "
            session.write(output.choose("\(moved)\(conclusion)\n", result: "moved", ["partitions": .integer(count)]))
            return .done
        }
    }
}
