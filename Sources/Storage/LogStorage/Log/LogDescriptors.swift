/// Keeps the open files of a shard's logs below a limit, by closing those of logs that were not used lately.
///
/// It uses the clock algorithm of page caches: a hand goes round the logs, and passes once over a log that was used since its last
/// visit. So the work depends on how many logs are used, and not on how many have open files.
public final class LogDescriptors {
    /// What is known of one log. The log stores it, so that a use needs no look-up.
    struct Usage {
        /// The log's index in `logs`; nil if it is not in there.
        fileprivate var index: Int32?
        /// Its part of `openFiles`.
        fileprivate var countedFiles: Int32 = 0
        /// Whether it is in `uncounted`.
        fileprivate var isUncounted = false
        /// Whether it was used since the hand has last passed it.
        fileprivate var isReferenced = false
    }

    /// Each of these logs can hold files beyond `limit`, which the rest of the process then lacks.
    private static let mostLogsBetweenTrims = 128

    /// Files that may be open.
    public let limit: Int
    /// The logs that may have open files.
    private var logs: [Log] = []
    private var hand = 0
    /// The logs that were used since the last `trim`, and may have opened files.
    private var uncounted: [Log] = []
    /// How many of them were not in `logs` before.
    private var addedCount = 0
    private var openFiles = 0

    public init(limit: Int) {
        precondition(limit > 0, "some files have to be open")
        self.limit = limit
    }

    /// Whether a file that is opened now will soon cause another one to be closed.
    public var isFull: Bool { openFiles >= limit - limit / 8 }

    /// Marks a log as used in this tick. It may open files then.
    public func touch(_ log: Log) {
        guard !log.fileUsage.isUncounted else { return }
        log.fileUsage.isUncounted = true
        uncounted.append(log)
        guard log.fileUsage.index == nil else { return }
        log.fileUsage.index = Int32(logs.count)
        logs.append(log)
        addedCount += 1
    }

    /// Removes a log that is closed or moves to another shard.
    public func remove(_ log: Log) {
        guard let index = log.fileUsage.index else { return }
        logs.swapAt(Int(index), logs.count - 1)
        logs[Int(index)].fileUsage.index = index
        logs.removeLast()
        openFiles -= Int(log.fileUsage.countedFiles)
        log.fileUsage = Usage()
    }

    /// Calls `trim` if many logs have opened files since the last one. One tick can write to thousands of logs.
    public func trimIfUrgent() {
        if addedCount > min(limit / 8, LogDescriptors.mostLogsBetweenTrims) { trim() }
    }

    /// Closes files of idle logs until the limit is kept.
    public func trim() {
        for log in uncounted where log.fileUsage.isUncounted {
            log.fileUsage.isUncounted = false
            log.fileUsage.isReferenced = true
            countFiles(of: log)
        }
        uncounted.removeAll()
        addedCount = 0
        // A log with a write or a sync under way keeps its files, so two rounds may not be enough. The next call goes on.
        var stepsLeft = 2 * logs.count
        while openFiles > limit, stepsLeft > 0 {
            stepsLeft -= 1
            advanceHand()
        }
    }

    private func advanceHand() {
        hand = (hand + 1) % logs.count
        let log = logs[hand]
        if log.fileUsage.isReferenced {
            log.fileUsage.isReferenced = false
        } else {
            log.closeIdleFiles()
            countFiles(of: log)
        }
    }

    private func countFiles(of log: Log) {
        let count = log.openFileCount
        openFiles += count - Int(log.fileUsage.countedFiles)
        log.fileUsage.countedFiles = Int32(count)
        if count == 0 { remove(log) }
    }
}
