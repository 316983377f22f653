import MartletRuntime

/// The memory that connections hold for one purpose, such as the bodies of requests.
///
/// While it exceeds its limit, a connection that needs more takes it from those whose `TransferProgress` says that they are stalled.
struct HeldMemory<Connection: Hashable> {
    private struct Holder {
        var bytes = 0
        /// nil while it waits for the server.
        var progress: TransferProgress?
    }

    private let limit: Int
    private let stallTimeout: Interval
    private var holders: [Connection: Holder] = [:]
    private var total = 0
    /// Memory that no connection holds yet, because the server is still making its content.
    var reservedBytes = 0

    init(limit: Int, stallTimeout: Interval) {
        self.limit = limit
        self.stallTimeout = stallTimeout
    }

    var isExceeded: Bool { total + reservedBytes > limit }

    mutating func add(_ bytes: Int, for connection: Connection, now: MonotonicTime) {
        holders[connection, default: Holder(progress: TransferProgress(now: now))].bytes += bytes
        total += bytes
    }

    /// Counts bytes that the peer has sent or taken.
    mutating func recordProgress(_ bytes: Int, of connection: Connection, now: MonotonicTime) {
        guard let heldBytes = holders[connection]?.bytes else { return }
        holders[connection]?.progress?.record(movedBytes: bytes, heldBytes: heldBytes, now: now)
    }

    /// The peer has done its part, so the connection cannot stall any more.
    mutating func stopWatching(_ connection: Connection) { holders[connection]?.progress = nil }

    mutating func release(_ connection: Connection) {
        let holder = holders.removeValue(forKey: connection)
        total -= holder?.bytes ?? 0
    }

    /// Releases stalled connections, the largest first, until the limit is kept. The caller has to close them.
    mutating func removeStalled(for claimant: Connection?, now: MonotonicTime) -> [Connection] {
        guard isExceeded else { return [] }
        let stalled = holders.filter { connection, holder in
            connection != claimant && holder.progress?.isStalled(after: stallTimeout, now: now) == true
        }
        var removed: [Connection] = []
        for (connection, _) in stalled.sorted(by: { $0.value.bytes > $1.value.bytes }) where isExceeded {
            release(connection)
            removed.append(connection)
        }
        return removed
    }
}
