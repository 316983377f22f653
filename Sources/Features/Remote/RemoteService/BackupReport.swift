import MartletCollections
import MartletMetadata
import MartletMetrics
import MartletRemoteStorage
import MartletRuntime

/// The metrics of the backup. A broker without a bucket has their names, and no values.
struct BackupReport: Sendable {
    struct ShardFacts: Sendable {
        let pendingOffsets: Int64
        let lastFreeze: Interval
        let cacheSize: Int
        let damagedReads: Int
    }

    /// What a broker with a bucket knows.
    struct Facts: Sendable {
        let remote: RemoteImage
        let worker: RemoteWorker.Status
        let shards: [ShardFacts]
        let now: WallTime

        /// nil unless the backup is running.
        var pointAgeSeconds: Double? {
            remote.store.map { Double(now.ageMs(of: $0.completePointTime ?? $0.creationTime)) / 1_000 }
        }
    }

    let facts: Facts?

    func write(to writer: inout ExpositionWriter) {
        writer.begin("martlet_remote_backup_starting", .gauge, "1 until the cluster has been able to create its store.")
        if let facts { writer.sample(facts.remote.state == .notStarted ? 1 : 0) }
        writer.begin(
            "martlet_remote_restore_point_age_seconds", .gauge,
            "Age of the newest complete restore point, or of the store if it has none.")
        if let age = facts?.pointAgeSeconds { writer.sample(age) }
        writer.begin("martlet_remote_size_bytes", .gauge, "Records of the whole cluster in the newest backup.")
        if let facts { writer.sample(facts.remote.size) }
        writer.begin(
            "martlet_remote_pending_offsets", .gauge,
            "Committed offsets of this broker's leaders that the bucket lacks.")
        if let facts { writer.sample(facts.shards.map(\.pendingOffsets).reduce(0, &+)) }
        writer.begin(
            "martlet_remote_recovering_partitions", .gauge,
            "Partitions of the whole cluster that do not serve until they have recovered from the bucket.")
        if let facts { writer.sample(facts.remote.recovering.count) }
        writer.begin(
            "martlet_remote_collection_failing", .gauge,
            "1 if the last garbage collection has failed, or has found objects to be missing.")
        if let facts { writer.sample(facts.worker.hasCollectionFailed ? 1 : 0) }
        writer.begin("martlet_remote_freeze_seconds", .gauge, "How long the last round has held back acknowledgements.")
        if let freeze = facts?.shards.map(\.lastFreeze).max() { writer.sample(Double(freeze.nanoseconds) / 1e9) }
        writer.begin("martlet_remote_cache_bytes", .gauge, "Records of tiered topics that were downloaded into memory.")
        if let facts { writer.sample(facts.shards.map(\.cacheSize).reduce(0, +)) }
        writer.begin(
            "martlet_remote_damaged_reads_total", .counter,
            "Downloads for readers of tiered topics that have found an object to be missing or corrupt.")
        if let facts { writer.sample(facts.shards.map(\.damagedReads).reduce(0, +)) }
        writeRequests(to: &writer)
    }

    private func writeRequests(to writer: inout ExpositionWriter) {
        let statistics = facts?.worker.statistics
        let operations = statistics == nil ? [] : BucketStatistics.Operation.allCases
        writer.begin("martlet_remote_requests_total", .counter, "Requests to the bucket.")
        for operation in operations {
            writer.sample(statistics?.requests[operation] ?? 0, [Dimension("operation", operation.rawValue)])
        }
        writer.begin("martlet_remote_failed_requests_total", .counter, "Requests to the bucket that have failed.")
        for operation in operations {
            writer.sample(statistics?.failures[operation] ?? 0, [Dimension("operation", operation.rawValue)])
        }
        writer.begin("martlet_remote_uploaded_bytes_total", .counter, "Bytes that were written to the bucket.")
        if let statistics { writer.sample(statistics.uploadedBytes) }
        writer.begin("martlet_remote_downloaded_bytes_total", .counter, "Bytes that were read from the bucket.")
        if let statistics { writer.sample(statistics.downloadedBytes) }
    }
}
