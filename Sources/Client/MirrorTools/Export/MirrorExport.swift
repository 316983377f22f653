import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletMetadata
import MartletMirroring
import MartletPlainText
import MartletRuntime
import MartletTextFormats

/// `mirror run` into a cluster that is not Martlet. A `RecordExporter` mirrors the records, and `ExportRound`s keep all else in line.
package final class MirrorExport {
    package struct Summary {
        /// How far each partition is mirrored, ordered by the names of the mirrored topics.
        package let exports: [(name: TopicPartition, sourceOffset: Int64, targetOffset: Int64)]
        package let bytes: Int64
        package let groupCount: Int
        package let isInterrupted: Bool
    }

    private static let roundInterval = Interval.seconds(3)
    /// Before a round that was not complete is repeated, and before the export begins again.
    private static let retryInterval = Interval.milliseconds(300)
    /// Kafka retries the write of a start offset for about 30 seconds, even if the client has given up on it.
    private static let lateWriteWindow = Interval.seconds(45)
    /// This many notes are remembered, so that each is shown once.
    private static let maximumNotes = 10_000

    package let source: Client
    package let settings: MirrorSettings
    let journalName: String
    /// By group, for the partitions of the mirrored topics.
    var ledgers: [String: OffsetLedger] = [:]
    private let name: String
    private let untilEnd: Bool
    private let session: MirrorSession
    private let completion: (Summary) -> Void
    private var exporter: RecordExporter?
    private var round: ExportRound?
    /// Set between rounds.
    private var timer: DeadlineToken?
    /// What kept the last round or transaction from its end.
    private var problem: String?
    private var notes: Set<String> = []
    private var bytes: (transferred: Int64, shown: Int64) = (0, 0)
    /// Until then an unanswered request may still overwrite a newer start offset.
    private var lateWriteDeadline = MonotonicTime.distantPast
    private var hasBegun = false
    private var isEnding = false

    package init(
        _ mirror: NewMirror, from source: Client, untilEnd: Bool, _ session: MirrorSession,
        completion: @escaping (Summary) -> Void
    ) {
        name = mirror.name
        settings = mirror.settings
        journalName = ExportJournal.name(of: mirror.name)
        self.source = source
        self.untilEnd = untilEnd
        self.session = session
        self.completion = completion
    }

    package var target: Client { session.client }
    var eventLoop: EventLoop { session.eventLoop }

    func targetName(of partition: TopicPartition) -> TopicPartition {
        TopicPartition(topic: settings.topics.targetName(of: partition.topic), partition: partition.partition)
    }

    package func start() {
        if let option = unservedOption {
            return session.refuse(
                "\(option) works only into Martlet",
                advice: "Into Apache Kafka, records, settings and the offsets of groups are mirrored, and nothing else."
            )
        }
        guard TopicName.problem(with: journalName) == nil else {
            return session.refuse("'\(name)' cannot be a part of a topic's name", advice: "Choose another --name.")
        }
        session.report(
            .interruptible { [self] in
                if isEnding { session.fail(.interrupted) } else { end { [self] in summarize(isInterrupted: true) } }
            })
        schedule(after: .zero)
        showProgress()
    }

    private var unservedOption: String? {
        func isGiven(_ key: MirrorSettings.Key) -> Bool { settings.texts[key.rawValue] ?? "none" != "none" }
        if settings.followsDeletions { return "--follow-deletions" }
        return isGiven(.rules) ? "--acls" : isGiven(.schemas) ? "mirroring schemas" : nil
    }

    /// Reports something once.
    func note(_ text: String) {
        if notes.count >= MirrorExport.maximumNotes { notes = [] }
        guard notes.insert(text).inserted else { return }
        session.report(.message("note: \(text.onOneLine)"))
    }

    // MARK: Rounds

    /// Has the next round begin now, unless one is under way.
    func hurry() { if timer != nil, problem == nil { schedule(after: .zero) } }

    /// Keeps the rounds going while an unanswered write of start offsets may take effect, so that they correct it.
    func expectLateWrite() {
        guard untilEnd else { return }
        lateWriteDeadline = eventLoop.now + MirrorExport.lateWriteWindow
        note("the target has not confirmed a share group's position, so it is watched for up to a minute")
    }

    private var isAtGoal: Bool {
        guard untilEnd, eventLoop.now >= lateWriteDeadline else { return false }
        return exporter?.exports.values.allSatisfy { $0.isStored && $0.table.position >= $0.goal } == true
    }

    private func schedule(after wait: Interval) {
        guard !isEnding else { return }
        if let timer { eventLoop.cancel(timer) }
        timer = eventLoop.schedule(after: wait) { [self] in
            timer = nil
            let next = ExportRound(self, exporter ?? RecordExporter(self), stored: round?.stored)
            exporter = next.exporter
            round = next
            // The last round translates offsets by tables that were complete before it began.
            let wasAtGoal = isAtGoal
            let count = next.exporter.exports.count
            let began = eventLoop.now
            next.run { [self] in
                finished($0, isLast: wasAtGoal && exporter?.exports.count == count, took: eventLoop.now - began)
            }
        }
    }

    private func finished(_ result: Result<Bool, ExportTrouble>, isLast: Bool, took: Interval) {
        switch result {
        case .failure(let trouble): handle(trouble)
        case .success(let isComplete):
            problem = nil
            guard isComplete else { return schedule(after: MirrorExport.retryInterval) }
            if !hasBegun { introduce() }
            if isLast { return end { [self] in summarize(isInterrupted: false) } }
            let pause = Interval.milliseconds(RoundPause.milliseconds(afterRoundOf: took.milliseconds))
            schedule(after: isAtGoal ? .zero : max(MirrorExport.roundInterval, pause))
        }
    }

    private func introduce() {
        hasBegun = true
        let topics = Set((exporter?.exports ?? [:]).keys.map(\.topic))
        session.report(
            .message(
                "mirror \(name) fetches \(counted(topics.count, "topic")) from \(settings.source), with other offsets"))
        if settings.rules != .none { note("ACLs, quotas and schemas are not mirrored into Apache Kafka") }
    }

    func committed(bytes count: Int64) {
        bytes.transferred += count
        if isAtGoal { hurry() }
    }

    /// Brokers that are away for a while do not end the command, unless the source has never responded.
    func handle(_ trouble: ExportTrouble) {
        guard !isEnding else { return }
        switch trouble {
        case .source(let error) where error.isRetriable && source.metadata.clusterId != nil:
            problem = "the source: \(error)"
        case .target(let error) where error.isRetriable: problem = "the target: \(error)"
        case .doubt(let reason):
            problem = "\(reason); going on from the last commit"
            exporter?.close()
            exporter = nil
            round = nil
        case .source(let error): return end { [self] in session.fail(.source(error)) }
        case .target(let error): return end { [self] in session.fail(.target(error)) }
        case .refusal(let reason, let advice): return end { [self] in session.refuse(reason, advice: advice) }
        }
        session.report(.waiting(problem.map { [$0] } ?? []))
        schedule(after: MirrorExport.retryInterval)
    }

    // MARK: Reporting

    private func showProgress() {
        guard !isEnding else { return }
        let exports = exporter?.exports ?? [:]
        let reason = problem ?? obstacleAtSource
        session.report(.waiting(reason.map { [$0] } ?? []))
        let lag = exports.values.map { max($0.read.end, $0.goal, $0.table.position) - $0.table.position }.reduce(0, &+)
        session.report(
            .progress(
                "\(byteCountText(bytes.transferred)) mirrored, \(byteCountText(bytes.transferred - bytes.shown))/s, \(counted(lag, "offset")) behind"
            ))
        bytes.shown = bytes.transferred
        eventLoop.schedule(after: .seconds(1), showProgress)
    }

    private var obstacleAtSource: String? {
        guard untilEnd, let exports = exporter?.exports else { return nil }
        let blocked = exports.filter { $1.table.position >= $1.read.end && $1.table.position < $1.goal }
        guard !blocked.isEmpty else { return nil }
        return "a transaction is open at the source in \(named(blocked.keys.sorted().map(\.description)))"
    }

    private func end(completion: @escaping () -> Void) {
        isEnding = true
        session.report(.progressEnded)
        if let timer = timer.take() { eventLoop.cancel(timer) }
        var next: (() -> Void)? = completion
        eventLoop.schedule(after: .seconds(5)) { next.take()?() }
        if let exporter { exporter.end { next.take()?() } } else { next.take()?() }
    }

    private func summarize(isInterrupted: Bool) {
        let exports = (exporter?.exports ?? [:]).values.sorted { $0.name < $1.name }
        completion(
            Summary(
                exports: exports.map { ($0.name, $0.table.position, $0.table.targetEnd) }, bytes: bytes.transferred,
                groupCount: ledgers.count, isInterrupted: isInterrupted))
    }
}

extension MirrorExport.Summary: JSONRepresentable {
    package var json: JSON {
        let partitions = exports.map {
            $0.name.json.merging(
                JSON(members: ["sourceOffset": .integer($0.sourceOffset), "targetOffset": .integer($0.targetOffset)]))
        }
        return JSON(members: [
            "bytes": .integer(bytes), "groups": .integer(groupCount), "partitions": .array(partitions),
        ])
    }
}
