import Glibc
import Synchronization

/// Syncs the written files of one file system before they are closed, and keeps their errors.
///
/// Before Linux 5.8, only a file's inode remembers that a write has failed. Without these syncs:
///
/// 1. A file is written and closed. The kernel writes its pages in the background, and fails.
/// 2. It evicts the inode, and the error with it.
/// 3. The file is opened again, and its sync succeeds. The lost bytes are acknowledged.
final class ClosingSyncs: Sendable {
    /// A descriptor that is to be synced and closed.
    struct Entry {
        let descriptor: Int32
        let inode: ino_t
        let path: String
    }

    private struct State {
        /// The entries that no thread has taken yet, the oldest first.
        var waiting: [Entry] = []
        var threadCount = 0
        /// The number of waiting entries and of those that are being synced, by inode.
        var unfinished: [ino_t: Int] = [:]
        /// They are never removed: after a failed write, the contents of a file are unknown.
        var failures: [ino_t: FileError] = [:]
    }

    private static let maximumThreads = 8
    /// Each waiting entry holds a descriptor that nobody has budgeted.
    private static let tolerableWaiting = 8
    private static let pauseMicroseconds: UInt32 = 500
    /// Each file system has its own, so that a disk that hangs holds up no other.
    private static let byDevice = Mutex<[dev_t: ClosingSyncs]>([:])

    private let state = Mutex(State())

    static func of(device: dev_t) -> ClosingSyncs {
        byDevice.withLock { all in
            let syncs = all[device] ?? ClosingSyncs()
            all[device] = syncs
            return syncs
        }
    }

    /// Takes over the descriptor. It blocks, unless this thread has called `BackgroundClosing.enableForThisThread`.
    func syncAndClose(_ entry: Entry) {
        state.withLock { $0.unfinished[entry.inode, default: 0] += 1 }
        guard BackgroundClosing.isEnabledForThisThread else { return perform(entry) }
        let needsThread = state.withLock { state in
            state.waiting.append(entry)
            guard state.threadCount < Self.maximumThreads else { return false }
            state.threadCount += 1
            return true
        }
        if needsThread { runInBackground { [self] in performWaiting() } }
    }

    /// Waits for the closing syncs of a file.
    ///
    /// - Throws: the error that one of them has met, however long ago.
    func confirm(inode: ino_t) throws(FileError) {
        while state.withLock({ $0.unfinished[inode] != nil }) { usleep(Self.pauseMicroseconds) }
        if let failure = state.withLock({ $0.failures[inode] }) { throw failure }
    }

    var hasBacklog: Bool { state.withLock { $0.waiting.count > Self.tolerableWaiting } }

    func waitOutBacklog() { while hasBacklog { usleep(Self.pauseMicroseconds) } }

    private func performWaiting() {
        while let entry = takeWaitingOrEndThread() { perform(entry) }
    }

    private func takeWaitingOrEndThread() -> Entry? {
        state.withLock { state in
            guard state.waiting.isEmpty else { return state.waiting.removeFirst() }
            state.threadCount -= 1
            return nil
        }
    }

    private func perform(_ entry: Entry) {
        do {
            _ = try call("fdatasync", entry.path) { fdatasync(entry.descriptor) }
        } catch {
            state.withLock { $0.failures[entry.inode] = error }
        }
        close(entry.descriptor)
        state.withLock { state in
            let count = state.unfinished[entry.inode, default: 1] - 1
            state.unfinished[entry.inode] = count == 0 ? nil : count
        }
    }
}
