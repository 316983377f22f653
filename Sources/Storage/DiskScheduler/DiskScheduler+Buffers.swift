import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletRuntime
import MartletWriteAheadLog

/// How far one shard may put off the writes and syncs of segments.
public struct WriteBehindLimits {
    let bufferBytes: Int
    let fewestLogs: Int
    let openFiles: Int

    /// Creates the limits for all directories together.
    ///
    /// - Parameters:
    ///   - bufferBytes: the memory for batches that are not in their segments yet.
    ///   - fewestLogs: a tick that writes to fewer logs begins no buffer: a write to each costs less than the tick
    ///     itself.
    ///   - openFiles: how many files the logs may keep open.
    public init(bufferBytes: Int, fewestLogs: Int, openFiles: Int) {
        self.bufferBytes = bufferBytes
        self.fewestLogs = fewestLogs
        self.openFiles = openFiles
    }
}

/// Segments that are written behind: a small write goes to the write-ahead log and into its log's buffer, and reaches
/// the segment later with many others.
extension DiskScheduler {
    /// A tick may flush this many bytes, plus twice what it has buffered. Buffers that begin together expire together,
    /// and flushing them all at once would stall the shard.
    private static var flushBytesInTick: Int { Threshold.flushesInTick.isSmall ? 1 : 64 << 10 }
    /// What a system call counts for, in bytes.
    private static let flushCost = 8 << 10
    /// The pause after a flush has found no space.
    private static let flushRetryInterval = Interval.seconds(1)

    /// Buffers the writes whose route is `buffered`. The others stay staged, and go to their segments next.
    ///
    /// The entries of a directory are made together, because the buffers point into their memory (`BufferedLogs`).
    func bufferStaged(of clients: [any DiskClient]) {
        let now = shard.wallTime
        let mayBeginBuffers = clients.count >= limits.fewestLogs
        for index in directories.indices {
            guard let queue = directories[index].writeAhead, directories[index].buffers.hasSpace else { continue }
            var chosen: [any DiskClient] = []
            for client in clients {
                let log = client.log
                let lacksDescriptor = descriptors.isFull && !log.isActiveSegmentOpen
                guard mayBeginBuffers || log.bufferedOffset != nil || lacksDescriptor else { continue }
                guard client.directory.rawValue == index, log.canBufferStaged(now: now) else { continue }
                if log.isActiveSegmentOpen { descriptors.touch(log) }
                let route = queue.assignRoute(to: client, log: log, hasBufferSpace: true, now: shard.now)
                if route == .buffered { chosen.append(client) } else { log.keepDirectRoute() }
            }
            guard !chosen.isEmpty else { continue }
            let entries = queue.add(chosen)
            buffer(chosen, in: entries, directory: index, now: now)
        }
    }

    /// Gives each log its batches in `entries`. Clients are notified only afterwards, since they may append more.
    private func buffer(_ clients: [any DiskClient], in entries: Buffer, directory index: Int, now: WallTime) {
        var beginning: [(client: any DiskClient, offset: Int64)] = []
        var writes: [(offsets: Range<Int64>, copy: [Buffer]?)] = []
        writes.reserveCapacity(clients.count)
        var position = 0
        for client in clients {
            let log = client.log
            let start = log.writtenOffset
            let size = Int(log.nextWriteBytes)
            let batches = Slice(buffer: entries, offset: position + WriteAheadEntry.writeHeaderSize, count: size)
            position = batches.offset + size
            let copy = client.keepsWrites ? [batches.withUnsafeBytes { Buffer(copying: $0) }] : nil
            if log.bufferedOffset == nil { beginning.append((client, start)) }
            log.bufferStaged(batches, now: now)
            writes.append((start..<log.writtenOffset, copy))
            statistics.bytesWritten += size
            if !keptBytes.isEmpty { accountForKept(client) }
        }
        directories[index].buffers.add(byteCount: entries.count, beginning: beginning, now: shard.now)
        for (client, write) in zip(clients, writes) { client.diskWritten(write.offsets, in: write.copy) }
    }

    // MARK: Flushing

    /// Writes the client's buffer to its segment, or has the pool do that.
    ///
    /// - Returns: whether the buffer is empty now. If not, the log's staged batches and its sync are looked at again
    ///   when it is.
    func flush(_ client: any DiskClient) -> Bool {
        if needsPool(client.directory), !isClosed { return flushOnPool(client) }
        let flush: BufferFlush?
        do {
            flush = try client.log.takeFlush()
        } catch {
            return flushEnded(TimedWrite(untimed: .failure(error)), of: client)
        }
        guard let flush else { return client.log.bufferedOffset == nil }
        descriptors.touch(client.log)
        return flushEnded(TimedWrite(flush.perform), of: client)
    }

    /// Returns whether the buffer was empty already.
    private func flushOnPool(_ client: any DiskClient) -> Bool {
        guard let flush = client.log.takeFlushWithoutOpening() else { return client.log.bufferedOffset == nil }
        descriptors.touch(client.log)
        let index = client.directory.rawValue
        directories[index].poolWrites[ObjectIdentifier(client)] = shard.now
        shard.run(on: directories[index].pool, job: { TimedWrite(flush.perform) }) { [self] outcome in
            poolWriteEnded(outcome, of: client)
            let isWritten = flushEnded(outcome, of: client)
            if isWritten { resume(client) }
            completeRetirements()
        }
        return false
    }

    /// Reports the outcome of a flush to the log. Returns whether the buffer was written.
    func flushEnded(_ outcome: TimedWrite<Void>, of client: any DiskClient) -> Bool {
        client.log.flushEnded(isWritten: outcome.error == nil)
        if outcome.isSlow { directories[client.directory.rawValue].isSlow = true }
        guard let error = outcome.error else {
            statistics.writes += 1
            return true
        }
        writeFailed(client, with: error)
        if error.isTransient { retryFlushLater(client) }
        return false
    }

    /// Tries again after a pause. Buffered batches may be acknowledged already, so they cannot be reverted.
    private func retryFlushLater(_ client: any DiskClient) {
        let id = ObjectIdentifier(client)
        guard !unflushed.contains(id) else { return }
        unflushed.insert(id)
        shard.schedule(after: DiskScheduler.flushRetryInterval) { [self] in
            unflushed.remove(id)
            guard !isClosed else { return }
            let isBufferEmpty = flush(client)
            if isBufferEmpty { resume(client) }
        }
    }

    /// Resumes the write and the sync that have waited for a flush.
    func resume(_ client: any DiskClient) {
        guard !client.log.isRetired else { return }
        write(client)
        requestSync(client)
    }

    /// As `flush`, for a buffer that no write waits for. One that has found no space is left to `retryFlushLater`, and that of a
    /// cold log to the pool.
    func flushInBackground(_ client: any DiskClient) -> Bool {
        if client.log.bufferedOffset == nil { return true }
        if unflushed.contains(ObjectIdentifier(client)) { return false }
        guard isCold(client) else { return flush(client) }
        addColdFlush(of: client)
        return false
    }

    /// Flushes the oldest buffers of a directory, if they are too old or take too much memory.
    func flushOldest(in index: Int) {
        let addedBytes = directories[index].buffers.takeAddedBytes()
        var bytesLeft = DiskScheduler.flushBytesInTick + 2 * addedBytes
        while bytesLeft > 0, let client = directories[index].buffers.next(now: shard.now) {
            bytesLeft -= max(client.log.bufferedBytes, DiskScheduler.flushCost)
            let isBufferEmpty = flushInBackground(client)
            guard isBufferEmpty else { return addDueColdFlushes(in: index) }
        }
        // More buffers may be due. The next tick serves the clients first, and then goes on with them.
        if bytesLeft <= 0 { shard.requestTick() }
        guard !directories[index].hasFlushTimer, let deadline = directories[index].buffers.deadline else { return }
        directories[index].hasFlushTimer = true
        // The timer only has to cause a tick, at whose end this function runs again.
        shard.schedule(at: max(deadline, shard.now + .milliseconds(1))) { [self] in
            directories[index].hasFlushTimer = false
        }
    }
}
