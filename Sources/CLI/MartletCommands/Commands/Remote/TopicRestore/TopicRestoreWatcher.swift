import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

/// Shows the progress of a topic's restore, until the topic serves and its replicas on running brokers are in sync.
final class TopicRestoreWatcher {
    private static let pollInterval = Interval.milliseconds(100)

    private let topic: String
    private let topicID: UUID
    private let session: ClusterSession
    private let line: ProgressLine
    private let notice: WaitNotice
    /// False if the restore had ended before the first look.
    private(set) var hasWaited = false

    init(of topic: String, id: UUID, session: ClusterSession) {
        self.topic = topic
        topicID = id
        self.session = session
        line = ProgressLine(session: session, verb: "restored")
        notice = WaitNotice(session.terminal)
    }

    func run() throws {
        defer { line.clear() }
        do {
            try poll()
        } catch let interruption as Interruption {
            line.clear()
            session.terminal.writeError(
                "The brokers go on. Run the command again to wait, or delete the topic to cancel.\n")
            throw interruption
        }
    }

    private func poll() throws {
        while true {
            let progress = try session.call {
                session.admin.backup.describeRestore(of: topic, id: topicID, completion: $0)
            }
            if progress.isServing, progress.laggingReplicas == 0 { return }
            hasWaited = true
            notice.show(progress.problems.map(\.onOneLine), clearing: line)
            line.show(Self.text(of: progress))
            try session.sleep(for: Self.pollInterval)
        }
    }

    private static func text(of progress: BackupAdmin.RestoreProgress) -> String {
        if progress.isServing {
            return "the topic serves; waiting for \(counted(progress.laggingReplicas, "replica")) to catch up"
        }
        let download = "\(byteCountText(progress.downloadedSize)) of \(byteCountText(progress.size)) downloaded"
        return progress.hasPositions ? download : "\(download); storing the positions of groups"
    }
}
