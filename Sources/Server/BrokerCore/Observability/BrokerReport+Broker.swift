import MartletBytes
import MartletDiskScheduler
import MartletMetrics
import MartletPartitions
import MartletRuntime

extension BrokerReport {
    /// Writes the broker's state, its sockets, fetch sessions, waiting requests and flushes, under Kafka's names.
    func writeBroker(to writer: inout ExpositionWriter) {
        writer.begin("kafka_server_kafkaserver_brokerstate", .gauge, "1 starting, 2 recovering, 3 running, 7 stopping.")
        writer.sample(phase.kafkaState)
        writeSockets(to: &writer)
        writer.begin("kafka_server_fetchsessioncache_numincrementalfetchsessions", .gauge, "Fetch sessions.")
        writer.sample(sum(\.fetchSessions))
        writer.begin(
            "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached", .gauge,
            "Partitions of all fetch sessions.")
        writer.sample(sum(\.fetchSessionPartitions))
        writer.begin(
            "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total", .counter,
            "Fetch sessions removed to make space for new ones.")
        writer.sample(sum(\.fetchSessionEvictions))
        writer.begin(
            "kafka_server_delayedoperationpurgatory_purgatorysize", .gauge,
            "Produce requests that wait for the disk, and fetches that wait for records.")
        writer.sample(sum(\.pendingProduces), [Dimension("delayedOperation", "Produce")])
        writer.sample(sum(\.parkedFetches), [Dimension("delayedOperation", "Fetch")])
        writeLogs(to: &writer)
        if let idle = recent.idleShare {
            // A shard does the work of Kafka's network threads and of its request threads, so both metrics have the
            // same value.
            writer.begin(
                "kafka_network_socketserver_networkprocessoravgidle_percent", .gauge,
                "Share of the last minutes that the shards were idle, from 0 to 1.")
            writer.sample(idle)
            writer.begin(
                "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", .gauge,
                "Share of the last minutes that the shards were idle, from 0 to 1.")
            writer.sample(idle)
        }
    }

    /// Writes what only the shards know of replicas. The control plane writes what the metadata says.
    func writeReplicas(to writer: inout ExpositionWriter) {
        writer.begin(
            "kafka_server_replicamanager_offlinereplicacount", .gauge,
            "Replicas that accept no writes after an error, or could not be opened.")
        writer.sample(sum(\.failedPartitions) + logs.failed)
        writer.begin(
            "kafka_server_replicamanager_produceridcount", .gauge, "Producer ids that the led partitions know.")
        writer.sample(sum(\.producerIDs))
    }

    private func writeSockets(to writer: inout ExpositionWriter) {
        var byListener: [String: [Int]] = [:]
        for (index, shard) in shards.enumerated() {
            for (listener, count) in shard.connections {
                byListener[listener, default: shards.map { _ in 0 }][index] += count
            }
        }
        let name = "kafka_server_socket_server_metrics_"
        writer.begin("\(name)connection_count", .gauge, "Open connections by listener and shard.")
        for (listener, counts) in byListener.sorted(by: { $0.key < $1.key }) {
            for (index, count) in counts.enumerated() {
                writer.sample(count, [Dimension("listener", listener), Dimension("networkProcessor", String(index))])
            }
        }
        func counter(_ suffix: String, help: String, count: (ShardReport) -> Int) {
            writer.begin("\(name)\(suffix)_total", .counter, help)
            writer.sample(sum(count))
        }
        counter("connection_creation", help: "Connections accepted.", count: \.loop.connectionsOpened)
        counter("connection_close", help: "Connections closed.", count: \.loop.connectionsClosed)
        counter("incoming_byte", help: "Bytes received.", count: \.loop.bytesReceived)
        counter("outgoing_byte", help: "Bytes sent.", count: \.loop.bytesSent)
        counter("request", help: "Requests received.", count: \.loop.framesReceived)
    }

    private func writeLogs(to writer: inout ExpositionWriter) {
        let failed = shards.reduce(into: Set<DirectoryIndex>()) { $0.formUnion($1.failedDirectories) }
        writer.begin(
            "kafka_log_logmanager_offlinelogdirectorycount", .gauge,
            "Log directories that accept no writes after an error.")
        writer.sample(failed.count)
        writer.begin(
            "kafka_log_logflushstats_logflushrateandtimems", .summary, "Milliseconds of each sync of logs to the disk.")
        BrokerReport.writeSummary(syncTimes, recent: recent.syncs, dimensions: [], to: &writer)
    }

    var syncTimes: LatencyHistogram {
        shards.reduce(into: LatencyHistogram()) { $0.merge($1.disk.syncTimes) }
    }
}
