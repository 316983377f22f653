import Admin
import ArgumentParsing
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import Mirroring
import PlainText
import Runtime

struct MirrorRunCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "run", abstract: "Copy topics of another cluster for as long as this command runs",
            discussion: """
                Into Martlet this is a mirror like any other, which is paused when the command ends. The same command goes on \
                from there.

                Into Apache Kafka (-b) offsets cannot stay the same. There the command itself copies the committed records, \
                each exactly once, and translates the offsets of groups. It keeps its position and the table of offsets in the \
                target's topic __martlet-mirror-NAME, and uses that name as its transactional id. It appends to no topic that \
                has other records, and copies no ACLs, quotas or schemas.
                """,
            examples: [
                Example("copy until Ctrl-C", "martlet mirror run --from kafka.example:9092 'orders*'"),
                Example(
                    "copy what there is, and end", "martlet mirror run --from kafka.example:9092 orders --until-end"),
                Example(
                    "go back to Apache Kafka", "martlet mirror run --from localhost:9092 '*' -b kafka.example:9092"),
            ], seeAlso: ["martlet mirror create", "martlet mirror promote", "martlet mirror verify"])
    }

    @Argument(
        isRequired: true, valueName: "PATTERN", help: "Topics of the source: names, or prefixes with * at their end.")
    var topics: [String]
    @Option(valueName: "NAME", help: "The mirror's name; the default is the source's host.")
    var name: String?
    @Flag(help: "End when all is copied that the source had at the start.")
    var untilEnd = false
    @OptionGroup(title: "Source options") var source: SourceOptions
    @OptionGroup(title: "What is copied") var options: MirrorOptions
    @OptionGroup(title: "Connection options") var connection: ConnectionOptions

    func run() throws {
        let mirror = try NewMirror(
            name, topics: topics, source, options, defaults: [.isAttended: "true", .state: "running"])
        try ClusterSession.run(connection) { session in
            session.admin.mirrors.areSupported(
                completion: session.orFail { hasMirrors in
                    if hasMirrors { return AttendedMirror(mirror, untilEnd: untilEnd, session).start() }
                    let client = session.connect(to: source.addresses ?? [], source, of: mirror.name)
                    MirrorExport(mirror, from: client, untilEnd: untilEnd, session).start()
                })
        }
    }
}

/// A mirror in Martlet's brokers that runs while this command tells them that it is still there.
private final class AttendedMirror {
    private let mirror: NewMirror
    private let untilEnd: Bool
    private let session: ClusterSession
    private let notice: WaitNotice
    private let progress: ProgressLine
    private var last: (bytes: Int64, at: MonotonicTime)?
    /// The end of each partition's source when it was first known.
    private var ends: [String: Int64] = [:]
    private var isEnding = false

    init(_ mirror: NewMirror, untilEnd: Bool, _ session: ClusterSession) {
        (self.mirror, self.untilEnd, self.session) = (mirror, untilEnd, session)
        (notice, progress) = (WaitNotice(session.terminal), ProgressLine(session: session, verb: "copied"))
    }

    func start() {
        session.send(MirrorCommand(.describe, "")) { [self] mirrors in
            guard let known = mirrors.first(where: { $0.name == mirror.name }) else {
                return session.create(mirror, then: begin)
            }
            guard known[.isAttended] != nil || known.mirrorState == .paused else {
                return session.refuse(
                    "the mirror \(mirror.name) exists already, and is \(known.mirrorState)",
                    advice: "Choose another --name.")
            }
            var settings: [String: String?] = mirror.settings.texts
            let chosenByMirror = MirrorSettings.Key.schemaContext.rawValue
            for setting in known.settings where settings[setting.name] == nil && setting.name != chosenByMirror {
                settings.updateValue(nil, forKey: setting.name)
            }
            session.send(MirrorCommand(.alter, mirror.name, settings: settings)) { [self] _ in
                session.synchronize(mirror: mirror.name, then: begin)
            }
        }
    }

    private func begin(_ status: MirrorStatus) {
        session.terminal.writeError(
            "mirror \(mirror.name) copies \(counted(status.topics.count, "topic")) from \(mirror.settings.source)\n")
        for remark in status.remarks { session.terminal.writeError("note: \(remark.printable)\n") }
        session.onInterrupt = { [self] in if isEnding { session.finish(.interrupted) } else { end(.interrupted) } }
        attend()
    }

    /// Brokers that are away for a while do not end the command.
    private func attend() {
        guard !isEnding else { return }
        session.admin.mirrors.send(MirrorCommand(.attend, mirror.name), doing: "mirror \(mirror.name)") {
            [self] result in
            guard !isEnding else { return }
            switch result {
            case .failure(let error) where !error.isRetriable: return session.fail(error)
            case .failure(let error): notice.tell(["\(error)"], clearing: progress)
            case .success(let mirrors): if let status = mirrors.first { take(status) }
            }
            session.eventLoop.schedule(after: .milliseconds(500), attend)
        }
    }

    private func take(_ status: MirrorStatus) {
        guard status.mirrorState == .running else {
            isEnding = true
            progress.clear()
            session.write("\(mirror.name) is \(status.mirrorState)\n")
            return session.finish(status.mirrorState == .promoted ? .success : .failure)
        }
        notice.tell(status.troubles, clearing: progress)
        let (bytes, now) = (status.rows.map(\.partition.copiedBytes).reduce(0, &+), session.eventLoop.now)
        let rate = last.map { max(bytes - $0.bytes, 0) * 1_000 / max((now - $0.at).milliseconds, 1) } ?? 0
        last = (bytes, now)
        progress.show(
            "\(byteCountText(bytes)) copied, \(byteCountText(rate))/s, \(counted(status.lag, "offset")) and \(status.behindText) behind"
        )
        guard untilEnd else { return }
        if status.rows.contains(where: { $0.partition.mirroringState == .halted }) { return end(.failure) }
        let open = status.rows.filter { $0.partition.mirroringState != .promoted }
        for (name, _, partition) in open where partition.sourceEndOffset >= 0 && ends[name] == nil {
            ends[name] = partition.sourceEndOffset
        }
        guard !status.isTroubled, open.allSatisfy({ $0.partition.verifiedOffset >= ends[$0.name] ?? .max }) else {
            return
        }
        isEnding = true
        session.synchronize(mirror: mirror.name) { [self] _ in end(.success) }
    }

    private func end(_ code: ExitCode) {
        isEnding = true
        progress.clear()
        session.send(MirrorCommand(mirror.name, becomes: .paused)) { [self] _ in
            session.send(MirrorCommand(.describe, mirror.name)) { [self] mirrors in
                session.write(mirrors.map { $0.text(session.terminal.outputStyle, hint: session.hint) }.joined())
                session.terminal.writeError(
                    "Run the same command again to copy more; '\(session.hint("martlet mirror promote \(mirror.name) --now"))' lets the copies take records.\n"
                )
                session.finish(code)
            }
        }
    }
}
