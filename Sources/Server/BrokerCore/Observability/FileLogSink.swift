import MartletLogging
import MartletRuntime
import Synchronization

/// Writes log lines to a regular file, on a thread of its own.
///
/// `poll` says of such a file that it is writable, even if its file system is frozen. Each thread that logs would then hang,
/// including the one that has to report the fault.
///
/// A thread that logs waits for its line, so that the last lines before a crash are in the file. It gives up after a tenth of a
/// second, and no thread waits again until the writer has caught up. Lines are dropped while 4,096 are waiting.
package final class FileLogSink: LogSink {
    private static let longestWait = Interval.milliseconds(100)
    private static let longestFlush = Interval.seconds(2)

    private let file: any LogSink
    private let writer: BlockingPool
    private let isBehind = Atomic(false)

    /// Creates a sink that passes each line on to `file`.
    ///
    /// - Throws: if the kernel has no descriptor left.
    package init(_ file: any LogSink) throws(SystemError) {
        self.file = file
        writer = try BlockingPool(name: "log", threads: 1, queueCapacity: 4_096)
    }

    /// Blocks until the waiting lines are written, but for two seconds at most. To be called before the process ends.
    package func flush() {
        do {
            let written = try Rendezvous<Bool>()
            try writer.submit { written.put(true) }
            _ = written.wait(within: FileLogSink.longestFlush)
        } catch {
            // No descriptor is left, or the file has hung for thousands of lines.
        }
    }

    package func write(_ line: [UInt8]) {
        // Without a free descriptor the line is written all the same.
        let written = isBehind.load(ordering: .relaxed) ? nil : try? Rendezvous<Bool>()
        do {
            try writer.submit { [self] in
                file.write(line)
                if writer.statistics.queued == 0 { isBehind.store(false, ordering: .relaxed) }
                written?.put(true)
            }
        } catch {
            return
        }
        guard let written else { return }
        let outcome = written.wait(within: FileLogSink.longestWait)
        if outcome == nil { isBehind.store(true, ordering: .relaxed) }
    }
}
