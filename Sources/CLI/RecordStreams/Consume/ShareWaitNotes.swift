import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRuntime
import MartletTopicRecords

/// Tells the user of a share consumer why records that are in the topics do not come. It works only while it is retained.
final class ShareWaitNotes {
    private static let interval = Interval.seconds(2)
    private static let isolationSetting = "share.isolation.level"

    private let session: ClusterSession
    private let group: String
    private let topics: Set<String>
    private var heldRecords: HeldRecordsWatch?

    init(session: ClusterSession, group: String, topics: Set<String>) {
        self.session = session
        self.group = group
        self.topics = topics
        heldRecords = HeldRecordsWatch(
            client: session.client,
            partitions: { [client = session.client] in
                client.metadata.allPartitions.filter { topics.contains($0.topic) }
            },
            onChange: { [weak self] in self?.reportIfGroupWaits(for: $0) })
        checkStartLater()
    }

    /// The group decides on the isolation. A user who may not read its settings is told as if it had the default.
    private func reportIfGroupWaits(for held: OffsetRanges) {
        guard !held.isEmpty else { return }
        session.admin.settings.describe(of: [.group(group)], names: [Self.isolationSetting]) { [session] results in
            let level = (try? results[0].get())?.first { $0.name == Self.isolationSetting }?.value
            if level != "read_uncommitted" { session.reportHeldRecords(held) }
        }
    }

    /// A new group has a position only after its first fetch.
    private func checkStartLater() {
        _ = session.eventLoop.schedule(after: Self.interval) { [weak self] in
            guard let self else { return }
            session.admin.groups.progress(ofShareGroup: group) { [weak self] result in
                guard let self, case .success(let progress) = result else { return }
                let positions = progress.filter { self.topics.contains($0.key.topic) }
                if positions.isEmpty { checkStartLater() } else { reportSkippedRecords(in: positions) }
            }
        }
    }

    private func reportSkippedRecords(in positions: [TopicPartition: ShareProgress]) {
        let count = positions.values.reduce(0) { $0 &+ ($1.details?.skipped ?? 0) }
        guard count > 0 else { return }
        let reset = session.hint("martlet group reset-offsets \(group.onOneLine) --all-topics --to-earliest --execute")
        session.terminal.warn(
            "group \(group.onOneLine) began at the end, and has skipped \(countedByOffsets(count, "earlier record")). "
                + "To get them, stop its workers and run: \(reset)")
    }
}
