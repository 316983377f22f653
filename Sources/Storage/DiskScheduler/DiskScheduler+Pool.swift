import Bytes
import Files
import LogStorage
import Runtime

/// Writes to a slow directory. The blocking pool makes them, from copies of the batches, one at a time for each log.
extension DiskScheduler {
    func writeOnPool(_ client: any DiskClient) throws(FileError) {
        guard let write = try client.log.takeOwnedWrite() else { return }
        keepStaged(client)
        directories[client.directory.rawValue].poolWrites[ObjectIdentifier(client)] = shard.now
        submit(write, of: client)
    }

    private func submit(_ write: OwnedLogWrite, of client: any DiskClient) {
        do throws(BlockingPool.Refused) {
            try shard.run(on: pool, job: { PoolWrite(write) }) { [self] in finished($0, of: client) }
        } catch {
            shard.schedule(after: .milliseconds(5)) { [self] in submit(write, of: client) }
        }
    }

    private func finished(_ outcome: PoolWrite, of client: any DiskClient) {
        directories[client.directory.rawValue].poolWrites[ObjectIdentifier(client)] = nil
        if let error = outcome.error {
            writeFailed(client, error)
        } else {
            statistics.poolWrites += 1
            written(client, outcome.write.offsets, outcome.write.byteCount, in: outcome.write.buffers)
            accountForKept(client)
            if outcome.duration <= DiskScheduler.longestWrite, directories[client.directory.rawValue].poolWrites.isEmpty
            {
                directories[client.directory.rawValue].isSlow = false
            }
            write(client)
        }
        settle()
        shard.requestTick()
    }

    /// Copies the staged batches if they cannot be written before the end of the tick.
    func keepStaged(_ client: any DiskClient) {
        guard client.log.isWriteInFlight else { return }
        client.log.keepStaged()
        accountForKept(client)
    }

    /// Counts the copies that the client's log keeps against the shard's memory. As that fills up, less is read from
    /// the sockets.
    func accountForKept(_ client: any DiskClient) {
        let id = ObjectIdentifier(client)
        let before = keptBytes[id] ?? 0
        let now = client.log.keptBytes
        guard now != before else { return }
        keptBytes[id] = now == 0 ? nil : now
        shard.chargeMemory(now - before)
    }
}

/// A write that the pool has made.
private struct PoolWrite: Sendable {
    let write: OwnedLogWrite
    let error: FileError?
    let duration: Interval

    init(_ write: OwnedLogWrite) {
        self.write = write
        let start = MonotonicTime.current()
        do throws(FileError) {
            try write.perform()
            error = nil
        } catch {
            self.error = error
        }
        duration = MonotonicTime.current() - start
    }
}
