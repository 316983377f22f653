import MartletBytes
import MartletClocks
import MartletCoordination
import MartletMetrics
import MartletTransactionCoordinator

/// The transactions whose markers the coordinators of one shard have begun to send.
struct TransactionCounts: Sendable {
    var commits = 0
    var aborts = 0
    /// How many of the aborts were caused by a timeout.
    var timeouts = 0
}

/// One shard's transaction metrics.
struct TransactionsReport: Sendable {
    struct OpenTransaction: Sendable {
        let id: Name
        let transaction: Transaction
        /// The time since the transaction began.
        let milliseconds: Int64
    }

    /// How many of the oldest transactions, and of the partitions held back longest, have series of their own.
    static let seriesLimit = 20
    /// Younger ones have none, since most are gone by the next request for metrics. In milliseconds.
    private static let minimumAge: Int64 = 1_000

    var counts = TransactionCounts()
    var staleRequests = 0
    private(set) var ids = 0
    private(set) var open: [TransactionState: Int] = [:]
    private(set) var oldest: [OpenTransaction] = []
    private(set) var held: [HeldPartition] = []
    private(set) var latePartitions = 0

    /// Adds the transactions of the shard's coordinators.
    mutating func add(_ tables: [TransactionTable], at now: WallTime) {
        for table in tables {
            ids += table.count
            for id in table.open {
                guard let transaction = table[id] else { continue }
                open[transaction.state, default: 0] += 1
                let age = now.timestamp - transaction.startTime
                if age >= Self.minimumAge {
                    oldest.append(OpenTransaction(id: id, transaction: transaction, milliseconds: age))
                }
            }
        }
        oldest = Array(oldest.sorted { $0.milliseconds > $1.milliseconds }.prefix(Self.seriesLimit))
    }

    /// Adds the shard's partitions. As in Kafka, a transaction is late five minutes after the longest timeout.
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

extension [TransactionsReport] {
    func write(to writer: inout ExpositionWriter) {
        writer.begin(
            "kafka_server_replicamanager_partitionswithlatetransactionscount", .gauge,
            "Partitions with a transaction that is open for five minutes more than transaction.max.timeout.ms.")
        writer.sample(sum(\.latePartitions))
        writer.begin("martlet_transactional_ids", .gauge, "Transactional ids that this broker coordinates.")
        writer.sample(sum(\.ids))
        writer.begin("martlet_transactions_open", .gauge, "Transactions that have not all their markers yet, by state.")
        for state in TransactionState.allCases where state.isOpen {
            writer.sample(sum { $0.open[state] ?? 0 }, [Dimension("state", state.name)])
        }
        writer.begin("martlet_transactions_total", .counter, "Transactions whose outcome was decided.")
        writer.sample(sum(\.counts.commits), [Dimension("outcome", "commit")])
        writer.sample(sum(\.counts.aborts), [Dimension("outcome", "abort")])
        writer.begin(
            "martlet_transaction_timeouts_total", .counter, "Transactions that were aborted because they timed out.")
        writer.sample(sum(\.counts.timeouts))
        writer.begin(
            "martlet_transaction_stale_requests_total", .counter,
            "Requests that were refused on a connection that their producer had replaced.")
        writer.sample(sum(\.staleRequests))
        writeOldest(to: &writer)
    }

    private func sum(_ part: (TransactionsReport) -> Int) -> Int { reduce(0) { $0 + part($1) } }

    private func writeOldest(to writer: inout ExpositionWriter) {
        let limit = TransactionsReport.seriesLimit
        writer.begin(
            "martlet_transaction_open_seconds", .gauge, "Age of the oldest open transactions of this coordinator.")
        let transactions = flatMap(\.oldest).sorted { $0.milliseconds > $1.milliseconds }
        for open in transactions.prefix(limit) {
            let producer = open.transaction.producer
            let client = open.transaction.client
            writer.sample(
                Double(open.milliseconds) / 1_000,
                [
                    Dimension("transactional_id", open.id.shortened), Dimension("producer_id", "\(producer.id)"),
                    Dimension("client_id", client.id), Dimension("client_host", client.host),
                ])
        }
        writer.begin(
            "martlet_last_stable_offset_held_seconds", .gauge,
            "For how long one transaction has held back a partition's last stable offset.")
        let partitions = flatMap(\.held).sorted { $0.milliseconds > $1.milliseconds }
        for held in partitions.prefix(limit) {
            writer.sample(
                Double(held.milliseconds) / 1_000,
                [
                    Dimension("topic", held.id.topic), Dimension("partition", "\(held.id.partition)"),
                    Dimension("producer_id", "\(held.producerID)"),
                ])
        }
    }
}
