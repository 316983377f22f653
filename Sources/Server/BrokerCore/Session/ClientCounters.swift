import MartletClocks
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords

/// Counts the batches, errors and pauses of one connection, for DescribeUsage.
///
/// Requests only add to the totals. A report subtracts a copy of them that is between one and two periods old.
struct ClientCounters {
    private struct Counts {
        var batches: Int64 = 0
        var records: Int64 = 0
        var bytes: Int64 = 0
        var errors: Int64 = 0
        var throttledMs: Int64 = 0
    }

    private struct Snapshot {
        var counts = Counts()
        let time: MonotonicTime
    }

    private static let period = Interval.seconds(30)

    private var total = Counts()
    private var lastError = ErrorCode.none
    private var older: Snapshot
    private var newer: Snapshot

    init(now: MonotonicTime) {
        older = Snapshot(time: now)
        newer = older
    }

    /// Counts a produced batch by what its header says, which is not verified yet.
    @inline(__always)
    mutating func countBatch(_ records: UnsafeRawBufferPointer) {
        guard let header = try? RecordBatchHeader(records) else { return }
        total.batches &+= 1
        total.records &+= Int64(max(header.recordCount, 0))
        total.bytes &+= Int64(records.count)
    }

    /// Counts an error code in a response, unless it is a regular step of a protocol.
    @inline(__always)
    mutating func count(_ error: ErrorCode) {
        guard error != .none, error != .memberIdRequired, error != .unknownSubscriptionId else { return }
        total.errors &+= 1
        lastError = error
    }

    mutating func countPause(ms: Int32) { total.throttledMs &+= Int64(ms) }

    /// Begins a new period if the present one is over.
    mutating func advance(to now: MonotonicTime) {
        guard now - newer.time >= Self.period else { return }
        older = newer
        newer = Snapshot(counts: total, time: now)
    }

    /// Fills in the recent counts of a connection's description.
    func report(in client: inout DescribeUsageResponse.ConnectedClient, now: MonotonicTime) {
        client.recentMs = (now - older.time).milliseconds
        client.batches = total.batches &- older.counts.batches
        client.batchRecords = total.records &- older.counts.records
        client.batchBytes = total.bytes &- older.counts.bytes
        client.errors = total.errors &- older.counts.errors
        client.throttledMs = total.throttledMs &- older.counts.throttledMs
        if client.errors > 0 { client.lastError = lastError.rawValue }
    }
}
