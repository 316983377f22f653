import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletRuntime

/// The flush of one log's buffer, which the blocking pool makes together with others.
struct ColdFlush {
    let client: any DiskClient
    let flush: BufferFlush
}

/// Flushes of *cold* logs: those that are seldom written, on a shard that has more logs than it may have open files.
///
/// The inode and the last page of such a log have often left the kernel's caches, so its flush waits for the disk twice. To keep its
/// file open would take the descriptor of another log. The blocking pool therefore makes these flushes, many in one job, and closes
/// the files that it opens for them.
extension DiskScheduler {
    /// A write to one of these logs waits for the whole job.
    private static let flushesInJob = 128

    func isCold(_ client: any DiskClient) -> Bool { descriptors.isFull && client.log.isSeldomWritten }

    /// Adds the client's buffer to the job that `startColdFlushes` starts, unless it is being flushed already.
    func addColdFlush(of client: any DiskClient) {
        guard let flush = client.log.takeFlushWithoutOpening() else { return }
        let index = client.directory.rawValue
        directories[index].poolWrites[ObjectIdentifier(client)] = shard.now
        directories[index].coldFlushes.append(ColdFlush(client: client, flush: flush))
    }

    /// Fills up a job that has been begun with further buffers that are due.
    func addDueColdFlushes(in index: Int) {
        guard !directories[index].coldFlushes.isEmpty else { return }
        for client in directories[index].buffers.due(now: shard.now, limit: DiskScheduler.flushesInJob)
        where isCold(client) && !unflushed.contains(ObjectIdentifier(client)) {
            addColdFlush(of: client)
        }
    }

    func startColdFlushes(in index: Int) {
        guard !directories[index].coldFlushes.isEmpty else { return }
        let job = exchange(&directories[index].coldFlushes, with: [])
        let flushes = job.map(\.flush)
        shard.run(on: directories[index].pool, job: { flushes.map { TimedWrite($0.perform).result } }) {
            [self] results in
            for (taken, result) in zip(job, results) {
                directories[index].poolWrites[ObjectIdentifier(taken.client)] = nil
                // These writes are expected to be slow, so their time says nothing about the directory.
                let isWritten = flushEnded(TimedWrite(untimed: result), of: taken.client)
                if isWritten { resume(taken.client) }
            }
            completeRetirements()
            shard.requestTick()
        }
    }
}
