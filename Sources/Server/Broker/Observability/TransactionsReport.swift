import Bytes
import Coordination
import TransactionCoordinator

/// The transactions whose markers the coordinators of one shard have begun to send.
struct TransactionCounts: Sendable {
    var commits = 0
    var aborts = 0
    /// A part of `aborts`.
    var timeouts = 0
}

/// What one shard knows of transactions.
struct TransactionsReport: Sendable {
    /// How many of the oldest transactions, and of the partitions that are held back longest, have series of their own.
    static let seriesLimit = 20
    /// Younger ones have none, since most are gone by the next request for metrics. In milliseconds.
    private static let minimumAge: Int64 = 1_000

    var counts = TransactionCounts()
    var staleRequests = 0
    private(set) var ids = 0
    private(set) var bytes = 0
    private(set) var open: [TransactionState: Int] = [:]
    private(set) var oldest: [(id: Name, transaction: Transaction, milliseconds: Int64)] = []
    private(set) var held: [HeldPartition] = []
    private(set) var latePartitions = 0

    /// - Parameter now: milliseconds since 1970.
    mutating func add(_ tables: [TransactionTable], at now: Int64) {
        for table in tables {
            ids += table.count
            bytes += table.byteCount
            for id in table.open {
                guard let transaction = table[id] else { continue }
                open[transaction.state, default: 0] += 1
                let age = now - transaction.startTime
                if age >= Self.minimumAge { oldest.append((id, transaction, age)) }
            }
        }
        oldest = Array(oldest.sorted { $0.milliseconds > $1.milliseconds }.prefix(Self.seriesLimit))
    }

    /// As in Kafka, a transaction is late five minutes after the longest timeout.
    mutating func add(_ partitions: [HeldPartition], maximumTimeout: Int64) {
        latePartitions = partitions.count { $0.milliseconds > maximumTimeout + 300_000 }
        let old = partitions.filter { $0.milliseconds >= Self.minimumAge }
        held = Array(old.sorted { $0.milliseconds > $1.milliseconds }.prefix(Self.seriesLimit))
    }
}

extension Name {
    /// The first 200 bytes, for log lines and labels.
    var shortened: String { String(decoding: text.utf8.prefix(200), as: UTF8.self) }
}
