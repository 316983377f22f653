import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

/// A mirror in Martlet's brokers that runs while this client tells them that it is still there.
package final class AttendedMirror {
    package enum Outcome {
        /// Somebody else has paused or promoted the mirror.
        case stopped(MirrorSettings.State)
        case paused([MirrorStatus], PauseReason)
    }

    package enum PauseReason {
        case reachedEnd, halted, interrupted
    }

    private let mirror: NewMirror
    private let untilEnd: Bool
    private let session: MirrorSession
    private let completion: (Outcome) -> Void
    private var last: (bytes: Int64, at: MonotonicTime)?
    /// The end of each partition's source when it was first known.
    private var ends: [String: Int64] = [:]
    private var isAwaitingLastRound = false
    private var isEnding = false

    package init(_ mirror: NewMirror, untilEnd: Bool, _ session: MirrorSession, completion: @escaping (Outcome) -> Void)
    {
        self.mirror = mirror
        self.untilEnd = untilEnd
        self.session = session
        self.completion = completion
    }

    package func start() {
        session.send(MirrorCommand(.describe, "")) { [self] mirrors in
            guard let known = mirrors.first(where: { $0.name == mirror.name }) else {
                return session.create(mirror, completion: begin)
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
                session.synchronize(mirror: mirror.name, completion: begin)
            }
        }
    }

    private func begin(_ status: MirrorStatus) {
        session.report(
            .message(
                "mirror \(mirror.name) fetches \(counted(status.topics.count, "topic")) from \(mirror.settings.source)")
        )
        for remark in status.remarks { session.report(.message("note: \(remark.onOneLine)")) }
        session.report(
            .interruptible { [self] in if isEnding { session.fail(.interrupted) } else { end(.interrupted) } })
        attend()
    }

    /// Brokers that are away for a while do not end the command.
    private func attend() {
        guard !isEnding else { return }
        session.client.admin.mirrors.send(MirrorCommand(.attend, mirror.name), doing: "mirror \(mirror.name)") {
            [self] result in
            guard !isEnding else { return }
            switch result {
            case .failure(let error) where !error.isRetriable: return session.fail(.target(error))
            case .failure(let error): session.report(.waiting(["\(error)"]))
            case .success(let mirrors): if let status = mirrors.first { handle(status) }
            }
            session.eventLoop.schedule(after: .milliseconds(500), attend)
        }
    }

    private func handle(_ status: MirrorStatus) {
        guard status.mirrorState == .running else {
            isEnding = true
            session.report(.progressEnded)
            return completion(.stopped(status.mirrorState))
        }
        session.report(.waiting(status.troubles))
        let bytes = status.rows.map(\.partition.copiedBytes).reduce(0, &+)
        let now = session.eventLoop.now
        let rate = last.map { max(bytes - $0.bytes, 0) * 1_000 / max((now - $0.at).milliseconds, 1) } ?? 0
        last = (bytes, now)
        session.report(
            .progress(
                "\(byteCountText(bytes)) mirrored, \(byteCountText(rate))/s, \(counted(status.lag, "offset")) and \(status.behindText) behind"
            ))
        guard untilEnd else { return }
        if status.rows.contains(where: { $0.partition.mirroringState == .halted }) { return end(.halted) }
        let open = status.rows.filter { $0.partition.mirroringState != .promoted }
        for (name, _, partition) in open where partition.sourceEndOffset >= 0 && ends[name] == nil {
            ends[name] = partition.sourceEndOffset
        }
        guard !status.isTroubled, open.allSatisfy({ $0.partition.verifiedOffset >= ends[$0.name] ?? .max }) else {
            return
        }
        awaitLastRound()
    }

    /// Ends the command after one more round, which mirrors the groups' newest offsets. If that round has a problem,
    /// they may be missing. The command then goes on, and `handle` tries again when the problem has passed.
    private func awaitLastRound() {
        guard !isAwaitingLastRound else { return }
        isAwaitingLastRound = true
        session.synchronize(mirror: mirror.name) { [self] status in
            isAwaitingLastRound = false
            guard !isEnding, status.mirrorState == .running, !status.isTroubled else { return }
            end(.reachedEnd)
        }
    }

    private func end(_ reason: PauseReason) {
        isEnding = true
        session.report(.progressEnded)
        session.send(MirrorCommand(mirror.name, becomes: .paused)) { [self] _ in
            session.send(MirrorCommand(.describe, mirror.name)) { [self] mirrors in
                completion(.paused(mirrors, reason))
            }
        }
    }
}
