import ArgumentParsing
import Bytes
import KafkaClientCore
import Metadata
import Mirroring
import PlainText
import Runtime

/// `mirror run` into a cluster that is not Martlet. An `ExportCopier` copies the records, and `ExportRound`s keep all else in line.
final class MirrorExport {
    private static let roundInterval = Interval.seconds(3)
    /// Before a round that was not complete is repeated, and before the export begins again.
    private static let retryInterval = Interval.milliseconds(300)
    /// So many notes are remembered, so that each is told once.
    private static let maximumNotes = 10_000

    let source: Client
    let settings: MirrorSettings
    let journalName: String
    /// By group, for the partitions of the copies.
    var ledgers: [String: OffsetLedger] = [:]
    private let name: String
    private let untilEnd: Bool
    private let session: ClusterSession
    private let notice: WaitNotice
    private let progress: ProgressLine
    private var copier: ExportCopier?
    private var round: ExportRound?
    /// Set between rounds.
    private var timer: DeadlineToken?
    /// What kept the last round or transaction from its end.
    private var problem: String?
    private var notes: Set<String> = []
    private var bytes: (copied: Int64, shown: Int64) = (0, 0)
    private var hasBegun = false
    private var isEnding = false

    init(_ mirror: NewMirror, from source: Client, untilEnd: Bool, _ session: ClusterSession) {
        (name, settings, journalName) = (mirror.name, mirror.settings, ExportJournal.name(of: mirror.name))
        (self.source, self.untilEnd, self.session) = (source, untilEnd, session)
        (notice, progress) = (WaitNotice(session.terminal), ProgressLine(session: session, verb: "copied"))
    }

    var target: Client { session.client }
    var eventLoop: EventLoop { session.eventLoop }

    func copyName(of partition: TopicPartition) -> TopicPartition {
        TopicPartition(topic: settings.topics.targetName(of: partition.topic), partition: partition.partition)
    }

    func start() {
        if let option = unservedOption {
            return session.refuse(
                "\(option) works only into Martlet",
                advice: "Into Apache Kafka, records, settings and the offsets of groups are copied, and nothing else.")
        }
        guard TopicName.problem(with: journalName) == nil else {
            return session.refuse("'\(name)' cannot be a part of a topic's name", advice: "Choose another --name.")
        }
        session.onInterrupt = { [self] in
            if isEnding { session.finish(.interrupted) } else { end { [self] in summarize(.interrupted) } }
        }
        schedule(after: .zero)
        showProgress()
    }

    private var unservedOption: String? {
        func isGiven(_ key: MirrorSettings.Key) -> Bool { settings.texts[key.rawValue] ?? "none" != "none" }
        if settings.followsDeletions { return "--follow-deletions" }
        return isGiven(.rules) ? "--acls" : isGiven(.schemas) ? "copying schemas" : nil
    }

    /// Tells something once.
    func note(_ text: String) {
        if notes.count >= MirrorExport.maximumNotes { notes = [] }
        guard notes.insert(text).inserted else { return }
        progress.clear()
        session.terminal.writeError("note: \(text.printable)\n")
    }

    // MARK: Rounds

    /// Has the next round begin now, unless one is under way.
    func hurry() { if timer != nil, problem == nil { schedule(after: .zero) } }

    private var isAtGoal: Bool {
        untilEnd && copier?.copies.values.allSatisfy { $0.isStored && $0.table.position >= $0.goal } == true
    }

    private func schedule(after wait: Interval) {
        guard !isEnding else { return }
        if let timer { eventLoop.cancel(timer) }
        timer = eventLoop.schedule(after: wait) { [self] in
            timer = nil
            let next = ExportRound(self, copier ?? ExportCopier(self), stored: round?.stored)
            (copier, round) = (next.copier, next)
            // The last round translates offsets by tables that were complete before it began.
            let (wasAtGoal, count, began) = (isAtGoal, next.copier.copies.count, eventLoop.now)
            next.run { [self] in
                finished($0, isLast: wasAtGoal && copier?.copies.count == count, took: eventLoop.now - began)
            }
        }
    }

    private func finished(_ result: Result<Bool, ExportTrouble>, isLast: Bool, took: Interval) {
        switch result {
        case .failure(let trouble): take(trouble)
        case .success(let isComplete):
            problem = nil
            guard isComplete else { return schedule(after: MirrorExport.retryInterval) }
            if !hasBegun { introduce() }
            if isLast { return end { [self] in summarize(.success) } }
            // A large source is asked for a fifth of the time at most.
            schedule(after: isAtGoal ? .zero : max(MirrorExport.roundInterval, .nanoseconds(4 * took.nanoseconds)))
        }
    }

    private func introduce() {
        hasBegun = true
        let topics = Set((copier?.copies ?? [:]).keys.map(\.topic))
        progress.clear()
        session.terminal.writeError(
            "mirror \(name) copies \(counted(topics.count, "topic")) from \(settings.source), with other offsets\n")
        if settings.rules != .none { note("ACLs, quotas and schemas are not copied into Apache Kafka") }
    }

    func committed(bytes count: Int64) {
        bytes.copied += count
        if isAtGoal { hurry() }
    }

    /// Brokers that are away for a while do not end the command, unless the source has never answered.
    func take(_ trouble: ExportTrouble) {
        guard !isEnding else { return }
        switch trouble {
        case .source(let error) where error.isRetriable && source.metadata.clusterId != nil:
            problem = "the source: \(error)"
        case .target(let error) where error.isRetriable: problem = "the target: \(error)"
        case .doubt(let reason):
            problem = "\(reason); going on from the last commit"
            copier?.close()
            (copier, round) = (nil, nil)
        case .source(let error): return end { [self] in session.fail(atSource: error) }
        case .target(let error): return end { [self] in session.fail(error) }
        case .refusal(let reason, let advice): return end { [self] in session.refuse(reason, advice: advice) }
        }
        notice.tell(problem.map { [$0] } ?? [], clearing: progress)
        schedule(after: MirrorExport.retryInterval)
    }

    // MARK: Output

    private func showProgress() {
        guard !isEnding else { return }
        let copies = copier?.copies ?? [:]
        let blocked = copies.filter { untilEnd && $1.table.position >= $1.read.end && $1.table.position < $1.goal }
        let open = "a transaction is open at the source in \(named(blocked.keys.sorted().map(\.description)))"
        notice.tell(problem.map { [$0] } ?? (blocked.isEmpty ? [] : [open]), clearing: progress)
        let lag = copies.values.map { max($0.read.end, $0.goal, $0.table.position) - $0.table.position }.reduce(0, &+)
        progress.show(
            "\(byteCountText(bytes.copied)) copied, \(byteCountText(bytes.copied - bytes.shown))/s, \(counted(lag, "offset")) behind"
        )
        bytes.shown = bytes.copied
        eventLoop.schedule(after: .seconds(1), showProgress)
    }

    private func end(then: @escaping () -> Void) {
        isEnding = true
        progress.clear()
        if let timer = timer.take() { eventLoop.cancel(timer) }
        var next: (() -> Void)? = then
        eventLoop.schedule(after: .seconds(5)) { next.take()?() }
        if let copier { copier.end { next.take()?() } } else { next.take()?() }
    }

    private func summarize(_ code: ExitCode) {
        var table = TextTable(["partition", "source offset", "target offset"], indentation: 2)
        for copy in (copier?.copies ?? [:]).values.sorted(by: { $0.name < $1.name }) {
            table.append(["\(copy.name)", "\(copy.table.position)", "\(copy.table.targetEnd)"])
        }
        let head = [
            session.terminal.outputStyle.bold(name), "from \(settings.source)", "\(byteCountText(bytes.copied)) copied",
            counted(ledgers.count, "group"),
        ]
        session.write(head.joined(separator: "  ") + "\n" + (table.isEmpty ? "" : table.text))
        session.terminal.writeError(
            "Run the same command again to copy more, as long as nothing else is written to the copies.\n")
        session.finish(code)
    }
}
