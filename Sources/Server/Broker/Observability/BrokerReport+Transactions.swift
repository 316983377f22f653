import Bytes
import Coordination
import MartletMetrics
import TransactionCoordinator

extension BrokerReport {
    func writeTransactions(to writer: inout ExpositionWriter) {
        writer.begin(
            "kafka_server_replicamanager_partitionswithlatetransactionscount", .gauge,
            "Partitions with a transaction that is open for five minutes more than transaction.max.timeout.ms.")
        writer.sample(sum(\.transactions.latePartitions))
        writer.begin("martlet_transactional_ids", .gauge, "Transactional ids that this broker coordinates.")
        writer.sample(sum(\.transactions.ids))
        writer.begin(
            "martlet_transaction_state_bytes", .gauge,
            "What transactional ids count against martlet.transaction.state.max.bytes.")
        writer.sample(sum(\.transactions.bytes))
        writer.begin("martlet_transactions_open", .gauge, "Transactions that have not all their markers yet, by state.")
        for state in TransactionState.allCases where state.isOpen {
            writer.sample(sum { $0.transactions.open[state] ?? 0 }, [Dimension("state", state.name)])
        }
        writer.begin("martlet_transactions_total", .counter, "Transactions whose outcome was decided.")
        writer.sample(sum(\.transactions.counts.commits), [Dimension("outcome", "commit")])
        writer.sample(sum(\.transactions.counts.aborts), [Dimension("outcome", "abort")])
        writer.begin(
            "martlet_transaction_timeouts_total", .counter, "Transactions that were aborted because they timed out.")
        writer.sample(sum(\.transactions.counts.timeouts))
        writer.begin(
            "martlet_transaction_stale_requests_total", .counter,
            "Requests that were refused on a connection that their producer had replaced.")
        writer.sample(sum(\.transactions.staleRequests))
        writeOldest(to: &writer)
    }

    private func writeOldest(to writer: inout ExpositionWriter) {
        let limit = TransactionsReport.seriesLimit
        writer.begin(
            "martlet_transaction_open_seconds", .gauge, "Age of the oldest open transactions of this coordinator.")
        for open in shards.flatMap(\.transactions.oldest).sorted(by: { $0.milliseconds > $1.milliseconds }).prefix(
            limit)
        {
            let (producer, client) = (open.transaction.producer, open.transaction.client)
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
        for held in shards.flatMap(\.transactions.held).sorted(by: { $0.milliseconds > $1.milliseconds }).prefix(limit)
        {
            writer.sample(
                Double(held.milliseconds) / 1_000,
                [
                    Dimension("topic", held.id.topic), Dimension("partition", "\(held.id.partition)"),
                    Dimension("producer_id", "\(held.producerID)"),
                ])
        }
    }
}
