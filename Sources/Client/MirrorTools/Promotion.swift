import MartletAdminCore
import MartletBytes
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

/// Ends the mirroring of topics, at the end of the source or at once.
package final class Promotion {
    /// A problem with the schemas may be that of a change of leaders, and is waited out for this long.
    private static let schemaPatience = Interval.seconds(10)

    private let name: String
    private let topics: [String]
    private let quietMs: Int64
    private let skippedGroups: [String]
    private let session: MirrorSession
    private let completion: (MirrorStatus, _ warnings: [String]) -> Void
    private var schemaProblemSince: MonotonicTime?
    /// Whether a round that began after this command has met the problem too. An older one may have been corrected.
    private var isSchemaProblemConfirmed = false

    /// - Parameters:
    ///   - topics: empty for all.
    ///   - skippedGroups: the groups that may be left without the source's offsets.
    package init(
        of name: String, topics: [String], quietMs: Int64, skippedGroups: [String], _ session: MirrorSession,
        completion: @escaping (MirrorStatus, _ warnings: [String]) -> Void
    ) {
        self.name = name
        self.topics = topics
        self.quietMs = quietMs
        self.skippedGroups = skippedGroups
        self.session = session
        self.completion = completion
    }

    /// The status of the chosen topics alone.
    ///
    /// A built-in dead-letter topic is chosen with the last mirrored topic of its jobs, since it takes no letters before its promotion.
    private func chosen(_ status: MirrorStatus) -> MirrorStatus {
        guard !topics.isEmpty else { return status }
        let staying = Set(status.topics.filter { !$0.isPromoted }.map(\.name)).subtracting(topics)
        var chosen = status
        chosen.topics = status.topics.filter { topic in
            let followsJobs =
                topic.letterSources.contains(where: topics.contains) && staying.isDisjoint(with: topic.letterSources)
            return topics.contains(topic.name) || followsJobs
        }
        return chosen
    }

    // MARK: With the source

    package func awaitEnd() {
        session.watch(mirror: name) { [self] all in
            let status = chosen(all)
            if refuse(status) { return true }
            let reasons = status.obstacles(quietMs: quietMs)
            let advice = "'\(session.hint("martlet mirror promote \(name) TOPIC --now"))' gives up waiting for a topic"
            session.report(.waiting(status.isTroubled ? reasons + [advice] : reasons))
            session.report(.progress("\(counted(status.lag, "offset")) behind"))
            let hasLasted = trackSchemaProblem(of: status) >= Self.schemaPatience
            if hasLasted, isSchemaProblemConfirmed, let trouble = status.schemaTrouble {
                refuse(missingSchemas: trouble)
                return true
            }
            let needsConfirmation = schemaProblemSince != nil && !isSchemaProblemConfirmed
            guard reasons.isEmpty || needsConfirmation else { return false }
            session.synchronize(mirror: name) { [self] all in
                // The last round may have found records, partitions or topics that are new.
                let again = chosen(all)
                if let trouble = again.schemaTrouble, again.problem == nil {
                    return refuse(missingSchemas: trouble)
                }
                isSchemaProblemConfirmed = again.schemaTrouble != nil
                let isSame = again.rows.map(\.partition.verifiedOffset) == status.rows.map(\.partition.verifiedOffset)
                if isSame, again.problem == nil, again.obstacles(quietMs: quietMs).isEmpty {
                    promoteUnlessGroupsLag(after: again)
                } else {
                    awaitEnd()
                }
            }
            return true
        }
    }

    /// Returns for how long the status has had a problem with the schemas.
    private func trackSchemaProblem(of status: MirrorStatus) -> Interval {
        let now = session.eventLoop.now
        let hasProblem = status.problem != nil && status.problem == status.schemaTrouble
        schemaProblemSince = hasProblem ? schemaProblemSince ?? now : nil
        return now - (schemaProblemSince ?? now)
    }

    private func refuse(missingSchemas reason: String) {
        session.report(.progressEnded)
        session.refuse(
            "nothing was promoted: \(reason)",
            advice: "Correct that, and promote again. To do without these schemas, add --now.")
    }

    /// No offset is mirrored after the promotion, so this is the last time at which a group can get its own.
    private func promoteUnlessGroupsLag(after status: MirrorStatus) {
        let unpromoted = Set(status.topics.filter { !$0.isPromoted }.map(\.name))
        let lagging = status.skippedGroups.filter {
            !skippedGroups.contains($0.group) && !unpromoted.isDisjoint(with: $0.topics)
        }
        guard !lagging.isEmpty else { return promote(after: status) }
        let reasons = lagging.map { "group \($0.group) cannot get its offsets in \(named($0.topics)): \($0.reason)" }
        session.report(.progressEnded)
        session.refuse(
            "nothing was promoted: \(reasons.joined(separator: "; "))",
            advice:
                "Stop the group's members here, and promote again. To do without its offsets, add --skip-group NAME.")
    }

    /// Ends the command if waiting cannot help.
    private func refuse(_ status: MirrorStatus) -> Bool {
        let states = Set(status.rows.map(\.partition.mirroringState))
        guard status.mirrorState == .paused || states.contains(.halted) else { return false }
        session.report(.progressEnded)
        if states.contains(.halted) {
            session.refuse(
                status.troubles.joined(separator: "; "), advice: String(status.haltAdvice(session.hint).dropLast()))
        } else {
            session.refuse(
                "\(name) is paused",
                advice: "Run '\(session.hint("martlet mirror resume \(name)"))' first, or add --now.")
        }
        return true
    }

    // MARK: Without the source

    /// The producers of the source are forgotten with the promotion, so the leaders are asked for them before it.
    package func promoteNow() {
        session.send(MirrorCommand(.describe, name)) { [self] mirrors in
            let all = mirrors.first ?? MirrorStatus()
            let status = chosen(all)
            guard
                status.rows.contains(where: {
                    $0.partition.mirroringState != .promoted && !$0.partition.transactions.isEmpty
                })
            else {
                return promote(after: status, warnings: status.losses)
            }
            let partitions = all.rows.filter { $0.partition.mirroringState != .promoted }.map {
                TopicPartition(topic: $1.name, partition: $2.index)
            }
            session.client.admin.transactions.openTransactions(
                in: Set(partitions),
                completion: session.orFail { [self] found in
                    let torn = found.transactions.filter { open in
                        status.topics.contains { $0.name == open.partition.topic }
                    }.compactMap { open in
                        let ended = found.partitions(pastTransaction: open).map(\.description)
                        return ended.isEmpty
                            ? nil
                            : "the mirrored partition has only a part of a transaction of producer \(open.producerId): it has ended in \(named(ended)), "
                                + "and not in \(open.partition)"
                    }
                    promote(after: status, warnings: status.losses + torn)
                })
        }
    }

    // MARK: The promotion

    private func promote(after before: MirrorStatus, warnings: [String] = []) {
        let topics = self.topics.isEmpty ? [] : Set(self.topics).union(before.topics.map(\.name)).sorted()
        session.send(MirrorCommand(.promote, name, topics: topics)) { [self] _ in
            let began = session.eventLoop.now
            session.watch(mirror: name) { [self] all in
                var status = all
                status.topics.removeAll { !topics.isEmpty && !topics.contains($0.name) }
                let open = status.rows.filter { $0.partition.mirroringState != .promoted }.map(\.name)
                if !open.isEmpty, session.eventLoop.now - began > .seconds(2) {
                    session.report(
                        .waiting(["\(named(open)): a leader here and its in-sync replicas must store the end"]))
                }
                guard open.isEmpty else { return false }
                session.report(.progressEnded)
                let promoted = status.withStarts(of: before)
                completion(
                    promoted, warnings + promoted.deletedLines + status.gapLines + status.abortedLines + before.remarks)
                return true
            }
        }
    }
}

extension MirrorStatus {
    /// Why the mirrored topic cannot be called complete yet.
    ///
    /// - Parameter quietMs: for how long the source must have taken no record.
    func obstacles(quietMs: Int64) -> [String] {
        guard !isTroubled else { return troubles }
        let open = rows.filter { $0.partition.mirroringState == .copying }
        let checks: [(reason: String, applies: (MirroredPartitionStatus) -> Bool)] = [
            ("the source does not respond", { $0.answerAgeMs > 2_000 }),
            (
                "records are still being mirrored, or the source's producers have only just stopped",
                { $0.lag != 0 || $0.quietMs < quietMs }
            ),
            ("a transaction is open at the source", { !$0.transactions.isEmpty }),
        ]
        for check in checks {
            let topics = Set(open.filter { check.applies($0.partition) }.map(\.topic.name)).sorted()
            if !topics.isEmpty { return ["\(named(topics)): \(check.reason)"] }
        }
        return []
    }

    /// Only the leader of a partition that is still mirrored reports where it and its source begin.
    fileprivate func withStarts(of earlier: MirrorStatus) -> MirrorStatus {
        let known = Dictionary(earlier.rows.map { ($0.name, $0.partition) }) { first, _ in first }
        var status = self
        for (topicIndex, topic) in topics.enumerated() {
            for (index, partition) in topic.partitions.enumerated() {
                guard let before = known["\(topic.name)-\(partition.index)"] else { continue }
                status.topics[topicIndex].partitions[index].startOffset = before.startOffset
                status.topics[topicIndex].partitions[index].sourceStartOffset = before.sourceStartOffset
            }
        }
        return status
    }

    fileprivate var deletedLines: [String] {
        rows.filter { !$0.partition.deletedOffsets.isEmpty }.map { name, _, partition in
            let offsets = partition.deletedOffsets
            return
                "\(name): offsets \(offsets.lowerBound) to \(offsets.upperBound - 1) were deleted here, and the source has them"
        }
    }

    /// What may be missing beyond the offsets that the source was last seen to have.
    fileprivate var losses: [String] {
        let open = rows.filter { $0.partition.mirroringState != .promoted }
        let unknown = open.filter { $0.partition.answerAgeMs < 0 }
        let silent = open.filter { $0.partition.answerAgeMs > 2_000 }
        var lines: [String] = []
        if let longest = silent.map(\.partition.answerAgeMs).max() {
            lines.append(
                "\(named(silent.map(\.name))): the source last responded \(Waiting.text(longest)) ago; what it took since is missing too"
            )
        }
        if !unknown.isEmpty {
            lines.append(
                "\(named(unknown.map(\.name))): the source has not responded since the leader here began; how much is missing is not known"
            )
        }
        if let problem, problem == schemaTrouble { lines.append("schemas may be missing: \(problem)") }
        return open.isEmpty
            ? [] : lines + ["groups go on where they were at the mirror's last round, and may read records again"]
    }
}
