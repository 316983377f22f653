import MartletBytes
import MartletCollections
import MartletFiles
import MartletLogStorage
import MartletRuntime

/// Writes that the shard must not make itself. The directory's pool makes them, from copies of the batches, one at a time
/// for each log.
extension DiskScheduler {
    /// A write may never return, so it is too late to learn from its time. With one directory all logs of the shard would wait
    /// for that disk anyway. With several, the logs of the others must go on.
    ///
    /// On an old kernel, a write that opens a file leads to the sync of another that is closed for it. If those syncs fall
    /// behind, writes have to wait for them, or the process would run out of descriptors.
    func needsPool(_ directory: DirectoryIndex) -> Bool {
        let index = directory.rawValue
        return directories.count > 1 || directories[index].isSlow || directories[index].volume.hasClosingBacklog
    }

    func writeOnPool(_ client: any DiskClient) {
        let index = client.directory.rawValue
        guard directories[index].hasRoomOnPool else {
            keepStaged(client)
            directories[index].awaitingPool.append(client)
            return
        }
        guard let write = client.log.takeOwnedWrite() else { return }
        keepStaged(client)
        directories[index].poolWrites[ObjectIdentifier(client)] = shard.now
        let job: @Sendable () -> TimedWrite<WriteResult> = { [volume = directories[index].volume] in
            volume.waitOutClosingBacklog()
            return TimedWrite(write.perform)
        }
        shard.run(on: directories[index].pool, job: job) { [self] outcome in
            poolWriteEnded(outcome, of: client)
            switch outcome.result {
            case .failure(let error): writeFailed(client, with: error)
            case .success(let result):
                segmentWritten(
                    client, result: result, offsets: write.offsets, bytes: write.byteCount, buffers: write.buffers)
                accountForKept(client)
                self.write(client)
            }
            descriptors.trimIfUrgent()
            completeRetirements()
        }
    }

    /// Starts the writes that have found no room on the pool, as far as there is some now.
    func writeAwaitingPool(in index: Int) {
        while directories[index].hasRoomOnPool, let client = directories[index].awaitingPool.popFirst() {
            if client.log.hasStagedWrites { write(client) }
            descriptors.trimIfUrgent()
        }
    }

    func poolWriteEnded<Value>(_ outcome: TimedWrite<Value>, of client: any DiskClient) {
        let index = client.directory.rawValue
        directories[index].poolWrites[ObjectIdentifier(client)] = nil
        shard.requestTick()
        guard outcome.error == nil else { return }
        statistics.poolWrites += 1
        if !outcome.isSlow, directories[index].poolWrites.isEmpty { directories[index].isSlow = false }
    }

    /// Copies the staged batches if they cannot be written before the end of the tick.
    func keepStaged(_ client: any DiskClient) {
        guard client.log.hasUnfinishedWrites else { return }
        client.log.keepStaged()
        accountForKept(client)
    }

    /// Counts the copies that the client's log keeps against the shard's memory. As that fills up, less is read from
    /// the sockets.
    func accountForKept(_ client: any DiskClient) {
        let id = ObjectIdentifier(client)
        let before = keptBytes[id] ?? 0
        let after = client.log.keptBytes
        guard after != before else { return }
        keptBytes[id] = after == 0 ? nil : after
        directories[client.directory.rawValue].keptBytes += after - before
        if !isStalled(client.directory) { shard.chargeMemory(after - before) }
    }

    /// Whether the directory's work has hung for so long that its logs must not get more batches.
    public func isStalled(_ directory: DirectoryIndex) -> Bool { directories[directory.rawValue].isStalled }

    /// Marks a directory as stalled, or as working again.
    ///
    /// The copies that wait for a stalled directory do not count against the shard's memory. They do not grow any more,
    /// and they might else keep the shard from reading the batches for its other directories.
    public func setStalled(_ isStalled: Bool, directory: DirectoryIndex) {
        guard isStalled != self.isStalled(directory) else { return }
        directories[directory.rawValue].isStalled = isStalled
        let bytes = directories[directory.rawValue].keptBytes
        shard.chargeMemory(isStalled ? -bytes : bytes)
    }
}

extension DirectoryState {
    private static let mostPoolWritesOnOldKernel = 16

    /// A finished write holds its file until the shard has its result. If the pool got all writes at once, it could open
    /// all files before any was closed, and so before a backlog of closing syncs made it wait.
    fileprivate var hasRoomOnPool: Bool { poolWrites.count < Self.mostPoolWritesOnOldKernel || volume.syncsAtOnce }
}

/// The outcome of a write.
struct TimedWrite<Value: Sendable>: Sendable {
    let result: Result<Value, FileError>
    /// Whether it took too long for a shard.
    let isSlow: Bool

    var error: FileError? {
        if case .failure(let error) = result { error } else { nil }
    }

    /// The outcome of a write whose time does not count.
    init(untimed result: Result<Value, FileError>) {
        self.result = result
        isSlow = false
    }

    init(_ write: () throws(FileError) -> Value) {
        let start = MonotonicTime.current()
        result = Result(catching: write)
        isSlow = MonotonicTime.current() - start > DiskScheduler.longestWrite
    }
}
