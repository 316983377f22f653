import MartletCollections
import MartletFiles
import MartletLogging
import MartletRuntime

/// Where the lines of the audit are stored.
protocol AuditSink {
    /// Stores lines, each with its newline. `completion` gets the reason if they are not known to be durable.
    func store(_ lines: [[UInt8]], completion: @escaping (_ problem: String?) -> Void)
}

/// Sends lines to a sink in order, and retries until it has stored them. So a line may be stored twice. One that
/// can wait no longer goes to the broker's log.
final class AuditQueue {
    private static let maximumBytes = 32 << 20
    private static let batchBytes = 256 << 10

    private let sink: any AuditSink
    private let loop: EventLoop
    private let log = Logger(label: "audit")
    private var waiting = Deque<[UInt8]>()
    private var waitingBytes = 0
    /// The lines that are being stored.
    private var batch: [[UInt8]] = []
    private var failures = 0
    private var storedCount = 0
    /// Each completion is called when `storedCount` has reached its count.
    private var flushes = Deque<(count: Int, completion: () -> Void)>()

    init(_ sink: any AuditSink, loop: EventLoop) {
        self.sink = sink
        self.loop = loop
    }

    func add(_ lines: [[UInt8]]) {
        for line in lines {
            if waitingBytes < AuditQueue.maximumBytes {
                waiting.append(line)
                waitingBytes += line.count
            } else {
                divert(line)
            }
        }
        if batch.isEmpty { storeNext() }
    }

    /// Calls `completion` when the sink has stored the lines that wait now.
    func flush(completion: @escaping () -> Void) {
        guard !batch.isEmpty else { return completion() }
        flushes.append((count: storedCount + batch.count + waiting.count, completion: completion))
    }

    /// Waits up to two seconds for the sink.
    func close(completion: @escaping () -> Void) {
        let closed = Awaited<Void>(on: loop, within: .seconds(2), else: {}) { [self] _ in
            for line in batch + waiting { divert(line) }
            completion()
        }
        flush { closed.finish(()) }
    }

    private func completeFlushes() {
        while let flush = flushes.first, flush.count <= storedCount {
            _ = flushes.popFirst()
            flush.completion()
        }
    }

    private func storeNext() {
        var bytes = 0
        while bytes < AuditQueue.batchBytes, let line = waiting.popFirst() {
            batch.append(line)
            bytes += line.count
        }
        waitingBytes -= bytes
        if !batch.isEmpty { store() }
    }

    private func store() {
        sink.store(batch) { [self] problem in
            guard let problem else {
                storedCount += batch.count
                batch = []
                failures = 0
                storeNext()
                completeFlushes()
                return
            }
            failures += 1
            // The first failures are normal while the topic is created. This logs after two seconds, and then each
            // minute.
            if failures % 300 == 10 {
                log.error("the audit cannot be stored: trying again", metadata: ["reason": "\(problem)"])
            }
            loop.schedule(after: .milliseconds(200), store)
        }
    }

    private func divert(_ line: [UInt8]) {
        log.error(
            "a line of the audit was not stored",
            metadata: ["line": "\(String(decoding: line.dropLast(), as: UTF8.self))"])
    }
}

/// Appends to a file. It is opened for each batch, so it can be rotated by renaming it.
struct AuditFile: AuditSink {
    let path: String
    let fileSystem: any FileSystem
    let loop: EventLoop
    let pool: BlockingPool

    private var directory: String { path.lastIndex(of: "/").map { String(path[...$0]) } ?? "." }

    func store(_ lines: [[UInt8]], completion: @escaping (String?) -> Void) {
        loop.run(
            on: pool,
            job: { [path, directory, fileSystem] in
                do {
                    let file = try fileSystem.open(path, .readWriteCreate)
                    let bytes = Array(lines.joined())
                    let end = try file.size()
                    let written = try bytes.withUnsafeBytes { try file.write([$0], at: end) }
                    guard written == bytes.count else {
                        // The retry must not append to half a line.
                        try file.truncate(to: end)
                        return "\(path): the disk is full"
                    }
                    try file.sync()
                    // A new file is lost in a power failure until its name is durable too.
                    if end == 0 { try fileSystem.syncDirectory(directory) }
                    return nil
                } catch {
                    return "\(error)"
                }
            }, completion: completion)
    }
}
