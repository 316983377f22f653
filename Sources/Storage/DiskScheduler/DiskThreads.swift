public import MartletFiles
public import MartletLogStorage
public import MartletRuntime

/// The threads that make the writes to one log directory durable. They are two, so that no frame waits for the sync of
/// a segment.
public struct DiskThreads: Sendable {
    let sync: SyncThread
    let writeAhead: WriteAheadThread?

    /// Starts the threads. No write-ahead log of an earlier start may be left when the first batch is appended.
    ///
    /// - Parameters:
    ///   - volume: the file system that holds the directory. It must have been opened before the first write.
    ///   - writeAheadBytes: the most that the write-ahead log may take on the disk; 0 for none.
    /// - Throws: if a thread or its event loop cannot be created.
    public init(
        index: Int, directory: LogDirectory, volume: any Volume, writeAheadBytes: Int, pool: BlockingPool
    ) throws(SystemError) {
        let sync = try SyncThread(directory: index, on: volume)
        self.sync = sync
        guard writeAheadBytes > 0 else {
            writeAhead = nil
            return
        }
        do throws(SystemError) {
            writeAhead = try WriteAheadThread(index: index, directory: directory, limit: writeAheadBytes, pool: pool)
        } catch {
            sync.stop()
            throw error
        }
    }

    /// Ends the threads after their current work. Blocks until then.
    public func stop() {
        writeAhead?.stop()
        sync.stop()
    }
}
