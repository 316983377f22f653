import MartletCollections
import MartletLogStorage
import MartletRuntime

/// Limits the memory and the age of the buffers of one shard's logs in one directory.
///
/// Buffered batches are not copied: they lie in the entries that were made for the write-ahead log, one piece of memory
/// for many logs. The oldest piece is free once the logs are flushed whose buffers begin in it.
struct BufferedLogs {
    /// Other programs find a batch in its segment after this time.
    static let longestAge = Interval.seconds(1)

    private struct Piece {
        let time: MonotonicTime
        var byteCount: Int
        /// The logs whose buffers began in this piece, and at which offset.
        var logs: [(client: any DiskClient, offset: Int64)]

        var deadline: MonotonicTime { time + BufferedLogs.longestAge }
    }

    /// Bytes.
    private let budget: Int
    private var pieces = Deque<Piece>()
    private var byteCount = 0
    private var addedBytes = 0

    init(budget: Int) { self.budget = budget }

    var hasSpace: Bool { byteCount < budget }
    private var isNearlyFull: Bool { byteCount > budget / 8 * 7 }
    /// When `next` has something to do, if nothing is added.
    var deadline: MonotonicTime? { pieces.first?.deadline }

    mutating func add(byteCount: Int, beginning logs: [(client: any DiskClient, offset: Int64)], now: MonotonicTime) {
        if logs.isEmpty, !pieces.isEmpty {
            // Its memory is free together with the piece before it. A deadline of its own would wake the shard for nothing.
            pieces[pieces.count - 1].byteCount += byteCount
        } else {
            pieces.append(Piece(time: now, byteCount: byteCount, logs: logs))
        }
        self.byteCount += byteCount
        addedBytes += byteCount
    }

    /// Bytes that were added since the last call.
    mutating func takeAddedBytes() -> Int { exchange(&addedBytes, with: 0) }

    /// The log that should be flushed now. It is the same one until that is done.
    mutating func next(now: MonotonicTime) -> (any DiskClient)? {
        while let deadline, deadline <= now || isNearlyFull {
            while let (client, offset) = pieces[0].logs.last {
                if client.log.hasBuffer(from: offset) { return client }
                pieces[0].logs.removeLast()
            }
            if let freed = pieces.popFirst() { byteCount -= freed.byteCount }
        }
        return nil
    }

    /// The logs that `next` would return one after the other.
    func due(now: MonotonicTime, limit: Int) -> [any DiskClient] {
        var clients: [any DiskClient] = []
        for piece in pieces {
            guard piece.deadline <= now || isNearlyFull else { break }
            for (client, offset) in piece.logs.reversed() where client.log.hasBuffer(from: offset) {
                clients.append(client)
                if clients.count == limit { return clients }
            }
        }
        return clients
    }
}

extension Log {
    /// False if the buffer that began at this offset was flushed, or never will be.
    fileprivate func hasBuffer(from offset: Int64) -> Bool { bufferedOffset == offset && failure == nil }
}
