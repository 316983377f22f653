import MartletFiles
import MartletPartitions
import MartletRuntime

/// Reads every ten seconds how much space the file systems of the log directories have. This happens on the blocking
/// pool, because a disk may hang. Only one reading runs at a time, so that a disk that hangs blocks only one thread.
final class DirectorySpaces {
    typealias Space = (total: Int64, usable: Int64)

    private static let interval = Interval.seconds(10)
    /// Older readings are reported as unknown.
    private static let lifetime = Interval.seconds(60)

    private let loop: EventLoop
    private let context: BrokerContext
    private var last: (time: MonotonicTime, spaces: [Space?])?

    init(loop: EventLoop, context: BrokerContext) {
        self.loop = loop
        self.context = context
    }

    /// The space by log directory; nil where it is unknown.
    var current: [Space?] {
        if let last, loop.now - last.time < DirectorySpaces.lifetime { return last.spaces }
        return context.directories.map { _ in nil }
    }

    /// Starts the repeated reading.
    func start() {
        do {
            try loop.runOrRefuse(on: context.pool, job: context.readDirectorySpaces) { [unowned self] spaces in
                last = (loop.now, spaces)
                startLater()
            }
        } catch {
            // The pool's queue is full.
            startLater()
        }
    }

    private func startLater() { loop.schedule(after: DirectorySpaces.interval) { [unowned self] in start() } }
}

extension BrokerContext {
    /// Reads the space of each log directory's file system; nil where that fails. Blocks, so it belongs on the pool.
    package func readDirectorySpaces() -> [(total: Int64, usable: Int64)?] {
        directoryPaths.map { try? partitions.fileSystem.space($0) }
    }
}
