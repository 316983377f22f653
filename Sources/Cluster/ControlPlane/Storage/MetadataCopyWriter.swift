import MartletBrokerCore
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Keeps the committed metadata of a cluster, and the newest entry of its log, in each log directory. Both are encoded and written on
/// the metadata's thread. Only a stop waits for that, and the removal of a tiered log's segments. A directory that cannot be
/// written does not hold back the others.
///
/// | it is | until |
/// |---|---|
/// | idle | `update` finds an outdated directory: `writing` |
/// | writing | the files are written, or could not be: `pausing` |
/// | pausing: changes gather | the pause is over: `idle`, or `writing` |
/// | closed, from any state | – |
final class MetadataCopyWriter {
    private enum State {
        case idle, writing, pausing, closed
    }

    private struct Directory: Sendable {
        let copy: MetadataCopyFile
        let entry: NewestEntryFile
        /// The newest entry in the files, as far as this run has written them.
        var written = AppliedEntry.none
        var error: FileError?

        /// The entry is written even if there is no space for the copy: the next start uses it to detect that etcd has
        /// another log.
        func taking(_ newest: AppliedEntry, _ content: (copy: MetadataCopy, bytes: [UInt8])?) -> Directory {
            var next = self
            next.error = nil
            do throws(FileError) { if let content { try copy.write(content.copy, content.bytes) } } catch {
                next.error = error
            }
            let level = content?.copy.image.formatLevel ?? .zero
            do throws(FileError) { try entry.write(newest, at: level) } catch { next.error = next.error ?? error }
            if next.error == nil { next.written = newest }
            return next
        }
    }

    private static let shortestPauseMs: Int64 = 250
    private static let pauseAfterErrorMs: Int64 = 1_000
    /// Large metadata is written less often, so that it takes at most 4 MB in a second from each disk.
    private static let bytesPerMs = 4_000

    /// Gets the metadata of each copy that is durable in at least one directory.
    var onWritten: (ClusterImage) -> Void = { _ in }
    private let loop: EventLoop
    private let jobs: PoolJobs
    private let newest: () -> (entry: AppliedEntry, copy: MetadataCopy?)
    private let log = Logger(label: "controller")
    private var directories: [Directory]
    private var state = State.idle

    /// - Parameter newest: the newest entry, and the metadata up to it if the broker could apply all entries.
    init(
        context: BrokerContext, loop: EventLoop, jobs: PoolJobs,
        newest: @escaping () -> (entry: AppliedEntry, copy: MetadataCopy?)
    ) {
        self.loop = loop
        self.jobs = jobs
        self.newest = newest
        let fileSystem = context.partitions.fileSystem
        directories = context.directories.map {
            Directory(copy: MetadataCopyFile(in: $0.path, fileSystem), entry: NewestEntryFile(in: $0.path, fileSystem))
        }
    }

    /// Brings the files up to date, now or after the pause.
    func update() {
        guard state == .idle else { return }
        state = .writing
        write { [self] size in
            guard state == .writing else { return }
            guard let size else {
                state = .idle
                return
            }
            state = .pausing
            let hasFailed = directories.contains { $0.error != nil }
            let least = hasFailed ? MetadataCopyWriter.pauseAfterErrorMs : MetadataCopyWriter.shortestPauseMs
            loop.schedule(after: .milliseconds(max(least, Int64(size / MetadataCopyWriter.bytesPerMs)))) { [self] in
                guard state == .pausing else { return }
                state = .idle
                update()
            }
        }
    }

    /// Brings the files up to date for the last time.
    func finish(completion: @escaping () -> Void) {
        guard state != .closed else { return completion() }
        close()
        write { _ in completion() }
    }

    /// Writes nothing more.
    func close() { state = .closed }

    /// - Parameter completion: gets the size of the copy in bytes; at once nil if the files are up to date.
    private func write(completion: @escaping (Int?) -> Void) {
        let (entry, copy) = newest()
        guard entry != .none, directories.contains(where: { $0.written != entry }) else { return completion(nil) }
        jobs.run({ [directories] in
            let content = copy.map { (copy: $0, bytes: $0.encoded) }
            return (directories.map { $0.written == entry ? $0 : $0.taking(entry, content) }, content?.bytes.count ?? 0)
        }) { [self] (written: ([Directory], Int)) in
            for (before, after) in zip(directories, written.0) { report(before, after) }
            directories = written.0
            if let copy, directories.contains(where: { $0.written == entry }) { onWritten(copy.image) }
            completion(written.1)
        }
    }

    private func report(_ before: Directory, _ after: Directory) {
        if before.error == nil, let error = after.error {
            log.warning(
                "the copy of the metadata cannot be written: the broker goes on, and tries again",
                metadata: ["file": "\(after.copy.path)", "error": "\(error)"])
        } else if before.error != nil, after.error == nil {
            log.info("the copy of the metadata is written again", metadata: ["file": "\(after.copy.path)"])
        }
    }
}
