public import MartletFiles
public import MartletLogStorage
public import MartletRuntime

/// The threads that work in one log directory. They do nothing else, so a directory that hangs holds up no other work.
///
/// Two of them make writes durable, so that no frame waits for the sync of a segment.
public struct DiskThreads: Sendable {
    let volume: any Volume
    let sync: SyncThread
    let writeAhead: WriteAheadThread?
    /// For the writes of batches, which must not wait behind long jobs such as the recovery of logs.
    let appenders: BlockingPool
    /// For other jobs that change files.
    public let writers: BlockingPool
    /// For jobs that only read. A frozen file system holds all writers, but can still be read.
    public let readers: BlockingPool

    /// Starts the threads. No write-ahead log of an earlier start may be left when the first batch is appended.
    ///
    /// - Parameters:
    ///   - volume: the file system that holds the directory. It must have been opened before the first write.
    ///   - writeAheadBytes: the most that the write-ahead log may take on the disk; 0 for none.
    /// - Throws: if a thread or its event loop cannot be created.
    public init(
        index: Int, directory: LogDirectory, volume: any Volume, writeAheadBytes: Int
    ) throws(SystemError) {
        self.volume = volume
        appenders = try BlockingPool(name: "append-\(index)")
        writers = try BlockingPool(name: "write-\(index)")
        readers = try BlockingPool(name: "read-\(index)")
        let sync = try SyncThread(directory: index, on: volume)
        self.sync = sync
        guard writeAheadBytes > 0 else {
            writeAhead = nil
            return
        }
        do throws(SystemError) {
            writeAhead = try WriteAheadThread(index: index, directory: directory, limit: writeAheadBytes, pool: writers)
        } catch {
            sync.stop()
            throw error
        }
    }

    /// Ends the threads after their current work. Blocks until then.
    public func stop() {
        writeAhead?.stop()
        sync.stop()
        appenders.shutDown()
        writers.shutDown()
        readers.shutDown()
    }
}
