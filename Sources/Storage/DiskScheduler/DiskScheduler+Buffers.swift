import BugInjection
import Bytes
import Files
import LogStorage
import Runtime
import WriteAheadLog

/// How far one shard may put off the writes and syncs of segments.
public struct WriteBehindLimits {
    let bufferBytes: Int
    let fewestLogs: Int
    let openLogs: Int

    /// - Parameters:
    ///   - bufferBytes: the memory for batches that are not in their segments yet.
    ///   - fewestLogs: a tick that writes to fewer logs begins no buffer: a write to each costs less than the tick itself.
    ///   - openLogs: how many logs may keep a file open until a later sync.
    public init(bufferBytes: Int, fewestLogs: Int, openLogs: Int) {
        self.bufferBytes = bufferBytes
        self.fewestLogs = fewestLogs
        self.openLogs = openLogs
    }
}

/// Segments that are written behind: a small write goes to the write-ahead log and into its log's buffer, and reaches the segment later
/// with many others.
extension DiskScheduler {
    /// A tick flushes so many bytes more than twice what it has buffered. Logs that are written together come of age together, and
    /// flushing them all at once would stall the shard.
    private static var flushBytesInTick: Int { Threshold.flushesInTick.isSmall ? 1 : 64 << 10 }
    /// What a system call counts for, in bytes.
    private static let flushCost = 8 << 10
    /// The pause after a flush has found no space.
    private static let flushRetryInterval = Interval.seconds(1)

    /// Buffers the staged batches of those clients for which that is possible.
    func buffer(_ clients: [any DiskClient]) {
        let now = shard.wallClockMs
        let areMany = clients.count >= limits.fewestLogs
        for index in directories.indices {
            guard let queue = directories[index].writeAhead, directories[index].buffers.hasSpace else { continue }
            let chosen = clients.filter { client in
                let log = client.log
                return (areMany || log.bufferedOffset != nil) && client.directory.rawValue == index
                    && log.prepareBuffering(now: now) && queue.admit(client, log)
            }
            if !chosen.isEmpty { buffer(chosen, in: queue.add(chosen), directory: index, now: now) }
        }
    }

    /// Clients are notified only when all logs have their batches, since they may append more.
    private func buffer(_ clients: [any DiskClient], in entries: Buffer, directory index: Int, now: Int64) {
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

    /// Writes the client's buffer to its segment, or has the pool do that if the directory is slow.
    ///
    /// - Returns: whether the buffer is empty now. If not, the log's staged batches and its sync are looked at again when it is.
    func flush(_ client: any DiskClient) -> Bool {
        guard let flush = client.log.takeFlush() else { return client.log.bufferedOffset == nil }
        guard directories[client.directory.rawValue].isSlow, !isClosed else {
            return flushEnded(TimedWrite(flush.perform), of: client)
        }
        directories[client.directory.rawValue].poolWrites[ObjectIdentifier(client)] = shard.now
        shard.run(patientlyOn: pool, job: { TimedWrite(flush.perform) }) { [self] outcome in
            poolWriteEnded(outcome, of: client)
            if flushEnded(outcome, of: client) { resume(client) }
            settle()
        }
        return false
    }

    private func flushEnded(_ outcome: TimedWrite, of client: any DiskClient) -> Bool {
        client.log.flushEnded(isWritten: outcome.error == nil)
        if outcome.isSlow { directories[client.directory.rawValue].isSlow = true }
        guard let error = outcome.error else {
            statistics.writes += 1
            return true
        }
        writeFailed(client, error)
        if error.isTransient, unflushed.insert(ObjectIdentifier(client)).inserted {
            shard.schedule(after: DiskScheduler.flushRetryInterval) { [self] in
                unflushed.remove(ObjectIdentifier(client))
                if !isClosed, flush(client) { resume(client) }
            }
        }
        return false
    }

    /// Goes on with what has waited for a flush.
    private func resume(_ client: any DiskClient) {
        guard !client.log.isRetired else { return }
        write(client)
        requestSync(client)
    }

    /// As `flush`, but does not try again before its time what has found no space.
    func flushUnlessDiskFull(_ client: any DiskClient) -> Bool {
        client.log.bufferedOffset == nil || !unflushed.contains(ObjectIdentifier(client)) && flush(client)
    }

    /// Flushes the oldest buffers of a directory, if they are too old or take too much memory.
    func flushOldest(in index: Int) {
        var bytesLeft = DiskScheduler.flushBytesInTick + 2 * directories[index].buffers.takeAddedBytes()
        while bytesLeft > 0, let client = directories[index].buffers.next(now: shard.now) {
            bytesLeft -= max(client.log.bufferedBytes, DiskScheduler.flushCost)
            guard flushUnlessDiskFull(client) else { return }
        }
        guard !directories[index].hasFlushTimer, let deadline = directories[index].buffers.deadline else { return }
        directories[index].hasFlushTimer = true
        shard.schedule(at: max(deadline, shard.now + .milliseconds(1))) { [self] in
            directories[index].hasFlushTimer = false
        }
    }
}
