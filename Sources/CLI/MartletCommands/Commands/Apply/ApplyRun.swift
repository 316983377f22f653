import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletDeclarations
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText
import MartletSchemaClient
import MartletTextFormats

/// Prints a plan, has the brokers validate it, and makes its changes in order. New topics share requests.
///
/// Nothing is stored. A run that is killed while it validates has changed nothing. One that is killed later has printed each
/// change that it has made, except perhaps those of the last request, and the next run plans the rest.
final class ApplyRun {
    enum Mode {
        case change
        case dryRun
        /// A dry run whose exit status tells whether the cluster differs from the file. It needs no `--allow`.
        case check
    }

    /// What has become of a change, in the words of the output.
    private enum Outcome: String {
        case done, failed, skipped
        /// It may have been made, or a part of it.
        case unknown
    }

    private let plan: Plan
    private let input: ApplyInput
    private let session: ClusterSession
    private let sender: ChangeSender
    private let output: OutputOptions
    /// Whether anything stands against the plan. All reasons are printed before the run ends.
    private var isRefused = false

    init(plan: Plan, input: ApplyInput, session: ClusterSession, registry: RegistryClient?, output: OutputOptions) {
        self.plan = plan
        self.input = input
        self.session = session
        self.output = output
        sender = ChangeSender(input: input, session: session, registry: registry)
    }

    func run(allowing allowed: Set<Risk>, mode: Mode) throws {
        // A run whose plan nobody can see changes nothing.
        guard showPlan() else { throw ExitCode.failure }
        for warning in plan.warnings { session.terminal.warn(input.message(warning.reason, line: warning.line)) }
        for obstacle in plan.obstacles { refuse(input.message(obstacle.reason, line: obstacle.line)) }
        let missing = Risk.allCases.filter(plan.risks.subtracting(allowed).contains)
        if !missing.isEmpty, mode != .check {
            refuse("the plan needs \(missing.map { "--allow \($0.rawValue)" }.joined(separator: " "))")
        }
        try validate()
        if !isRefused, mode == .change { try claim() }
        if isRefused {
            summarize("nothing was changed")
            throw ExitCode.failure
        }
        if plan.changes.isEmpty { return summarize("the cluster has what the file declares") }
        let changes = counted(plan.changes.count, "change")
        switch mode {
        case .dryRun: summarize("dry run: \(changes) to make")
        case .check:
            summarize("the cluster differs from the file: \(changes) to make")
            throw ExitCode.distinctOutcome
        case .change:
            try makeChanges()
            summarize("made \(changes)")
        }
    }

    /// - Returns: false if it cannot be written.
    private func showPlan() -> Bool {
        var text = ""
        for change in plan.changes {
            let risks = change.risks.isEmpty ? "" : " [\(change.riskNames.joined(separator: ", "))]"
            text += output.choose("plan: \(change.action.text.onOneLine)\(risks)\n", result: "planned", of: change.json)
        }
        for leftover in plan.leftovers {
            let line = "kept, though not in the file: \(leftover.text.onOneLine)\n"
            text += output.choose(line, result: "kept", ["text": .string(leftover.text)])
        }
        return session.write(text)
    }

    // MARK: Validating

    private func validate() throws {
        for batch in plan.changes.filter(\.action.canBeValidated).batches {
            let results = try sender.send(batch, validateOnly: true)
            for (change, result) in zip(batch, results) {
                guard let error = result.error else { continue }
                isRefused = true
                report(error, of: change)
                // Each further request would wait for its timeout too.
                if error.isOfConnection { return }
            }
        }
    }

    private func refuse(_ reason: String) {
        isRefused = true
        session.terminal.writeError("\(session.terminal.errorStyle.red("error")): \(reason)\n")
    }

    // MARK: Changing

    /// A caller who may only read what the file declares gets no error, since the cluster has it.
    private func claim() throws {
        for change in plan.claims {
            let result = try session.wait { sender.claim(change.action, completion: $0) }
            guard let error = result.error, error.code != .broker(.clusterAuthorizationFailed) else { continue }
            isRefused = true
            return report(error, of: change)
        }
    }

    private func makeChanges() throws {
        for batch in plan.changes.batches {
            let outcomes = make(batch)
            for (change, outcome) in zip(batch, outcomes) { show(outcome, of: change) }
            guard outcomes.allSatisfy({ $0 == .done }) else {
                showStop(after: batch.indices, outcomes: outcomes)
                throw ExitCode.failure
            }
        }
    }

    private func make(_ batch: ArraySlice<Change>) -> [Outcome] {
        guard let results = try? sender.send(batch, validateOnly: false) else {
            // An interrupt or a refused login has ended the session, which also decides the exit status.
            return batch.map { _ in .unknown }
        }
        return zip(batch, results).map { change, result in outcome(of: change, after: result) }
    }

    /// Reports a failure, too.
    private func outcome(of change: Change, after result: Result<Void, ClientError>) -> Outcome {
        guard let error = result.error else { return .done }
        report(error, of: change)
        // A broker that has given up waiting for etcd does not know either whether the change was stored.
        let hasBrokerGivenUp = [.broker(.kafkaStorageError), .broker(.requestTimedOut)].contains(error.code)
        return error.isInDoubt || hasBrokerGivenUp || change.action.takesSeveralRequests ? .unknown : .failed
    }

    /// The run ends after the requested changes, since later ones may depend on them: a grant on its denial, for one.
    private func showStop(after requested: Range<Int>, outcomes: [Outcome]) {
        for change in plan.changes[requested.upperBound...] { show(.skipped, of: change) }
        let made = requested.lowerBound + outcomes.count { $0 == .done }
        let unknown = outcomes.count { $0 == .unknown }
        let doubt = unknown == 0 ? "" : ", and perhaps \(unknown == 1 ? "one" : grouped(unknown)) more"
        let total = counted(plan.changes.count, "change")
        summarize("made \(grouped(made)) of \(total)\(doubt); another run plans the rest")
    }

    // MARK: Output

    private func show(_ outcome: Outcome, of change: Change) {
        let line = "\(outcome.rawValue): \(change.action.text.onOneLine)\n"
        session.write(output.choose(line, result: outcome.rawValue, of: change.json))
    }

    private func report(_ error: ClientError, of change: Change) {
        let located = ClientError(error.code, input.message(error.message, line: change.line))
        switch change.action {
        case .createTopic(let topic):
            session.report(located, changing: topic.settings.keys.sorted(), of: .topic(topic.name))
        case .alterSettings(let topic, let edits):
            session.report(located, changing: edits.map(\.name), of: .topic(topic))
        case .configureGroup(let group, let edits):
            session.report(located, changing: edits.map(\.name), of: .group(group))
        default: session.report(located)
        }
    }

    private func summarize(_ summary: String) {
        if !output.json { session.write(summary + "\n") }
    }
}
