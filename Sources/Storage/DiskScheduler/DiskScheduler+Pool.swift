import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletRuntime

/// Writes to a slow directory. The blocking pool makes them, from copies of the batches, one at a time for each log.
extension DiskScheduler {
    func writeOnPool(_ client: any DiskClient) throws(FileError) {
        guard let write = try client.log.takeOwnedWrite() else { return }
        keepStaged(client)
        directories[client.directory.rawValue].poolWrites[ObjectIdentifier(client)] = shard.now
        shard.run(on: pool, job: { TimedWrite(write.perform) }) { [self] outcome in
            poolWriteEnded(outcome, of: client)
            if let error = outcome.error {
                writeFailed(client, with: error)
            } else {
                segmentWritten(client, offsets: write.offsets, bytes: write.byteCount, buffers: write.buffers)
                accountForKept(client)
                self.write(client)
            }
            completeRetirements()
        }
    }

    func poolWriteEnded(_ outcome: TimedWrite, of client: any DiskClient) {
        let index = client.directory.rawValue
        directories[index].poolWrites[ObjectIdentifier(client)] = nil
        shard.requestTick()
        guard outcome.error == nil else { return }
        statistics.poolWrites += 1
        if !outcome.isSlow, directories[index].poolWrites.isEmpty { directories[index].isSlow = false }
    }

    /// Copies the staged batches if they cannot be written before the end of the tick.
    func keepStaged(_ client: any DiskClient) {
        guard client.log.nextWriteBytes > 0 else { return }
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
        shard.chargeMemory(after - before)
    }
}

/// The outcome of a write.
struct TimedWrite: Sendable {
    let error: FileError?
    /// Whether it took too long for a shard.
    let isSlow: Bool

    /// The outcome of a write whose time does not count.
    init(failure: FileError?) {
        error = failure
        isSlow = false
    }

    init(_ write: () throws(FileError) -> Void) {
        let start = MonotonicTime.current()
        do throws(FileError) {
            try write()
            error = nil
        } catch {
            self.error = error
        }
        isSlow = MonotonicTime.current() - start > DiskScheduler.longestWrite
    }
}
