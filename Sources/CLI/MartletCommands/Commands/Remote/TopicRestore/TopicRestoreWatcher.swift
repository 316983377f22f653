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

    func run(completion: @escaping () -> Void) {
        session.onInterrupt = { [self] in
            line.clear()
            session.terminal.writeError(
                "The brokers go on. Run the command again to wait, or delete the topic to cancel.\n")
            session.finish(.interrupted)
        }
        poll(completion: completion)
    }

    private func poll(completion: @escaping () -> Void) {
        session.admin.backup.describeRestore(of: topic, id: topicID) { [self] result in
            guard !session.hasFinished else { return }
            switch result {
            case .success(let progress) where progress.isServing && progress.laggingReplicas == 0:
                line.clear()
                return completion()
            case .success(let progress):
                hasWaited = true
                notice.show(progress.problems.map(\.onOneLine), clearing: line)
                line.show(Self.text(of: progress))
            case .failure(let error):
                line.clear()
                return session.fail(error)
            }
            session.eventLoop.schedule(after: Self.pollInterval) { [self] in poll(completion: completion) }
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
