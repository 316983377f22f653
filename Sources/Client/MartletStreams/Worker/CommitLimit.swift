/// How much uncommitted work a worker may gather. It follows how fast the commits are written.
///
/// A fixed limit could stop an application for good:
///
/// 1. A quota lets it write 500 KB a second, and it gathers 16 MB from a backlog.
/// 2. The broker aborts the transaction after its timeout of 10 s.
/// 3. It reads the same records again, and gathers the same 16 MB.
final class CommitLimit {
    /// In the unit of `StreamTask.uncommittedBytes`. A commit has at least one record, even if that is larger.
    private(set) var bytes: Int
    private let maximumBytes: Int
    private let targetDuration: Duration

    init(maximumBytes: Int, transactionTimeout: Duration) {
        bytes = maximumBytes
        self.maximumBytes = maximumBytes
        targetDuration = transactionTimeout / 4
    }

    /// Takes note of a commit, whether it has succeeded or not.
    func adjust(afterCommitOf size: Int, duration: Duration) {
        if duration > targetDuration {
            bytes = max(1, min(bytes, Int(Double(size) * (targetDuration / duration))))
        } else if duration < targetDuration / 2 {
            bytes = min(2 * bytes, maximumBytes)
        }
    }
}
