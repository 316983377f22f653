import DiskScheduler
import KafkaProtocol
import LogStorage
import MartletConfiguration
import MartletMetrics
import Partitions
import Replication
import Runtime
import SchemaRegistry

extension BrokerShard {
    /// This shard's counters and its present state.
    func report() -> ShardReport {
        var report = ShardReport(disk: partitions.diskStatistics, loop: loop.statistics)
        report.apis = services.requests.counts
        report.otherTopics = partitions.series.others.counts
        report.retiredTopics = partitions.series.retired
        report.memory = MemoryReport(
            budget: ObjectIdentifier(loop.options.memory), used: loop.options.memory.used,
            limit: loop.options.memory.limit)
        report.registry = RegistryReport(
            image: schemas.service?.reader.replay?.image, isBehind: schemas.service?.isBehind ?? false,
            refusedBatches: schemas.validator.refusedBatches)
        report.fetchSessions = fetches.sessions.count
        report.fetchSessionPartitions = fetches.sessions.partitionCount
        report.fetchSessionEvictions = fetches.sessions.evictions
        report.parkedFetches = fetches.parkedFetches
        report.failedDirectories = partitions.failedDirectories
        report.quotas = services.quotas.measures()
        report.compaction = partitions.compaction
        report.audit = services.access.audit.counts
        report.groups = coordinators.report()
        report.transactions = transactions.report()
        report.mirrors = mirrors.report()
        for listener in view.context.configuration.listeners { report.connections[listener.name] = 0 }
        for session in connections.sessions.all {
            report.connections[session.identity.listener.name, default: 0] += 1
            report.pendingProduces += session.pendingProduceCount
        }
        for entry in partitions.topics.entries { report.add(entry, withOtherLogs: coordinators.series.isEnabled) }
        return report
    }

    /// Finds the times at which records were written.
    ///
    /// - Parameter reply: is given the times of all places whose partitions are on this shard, in milliseconds since
    ///   1970; -1 if a time is unknown.
    func findRecordTimes(
        at places: [GroupLag.Place], _ reply: @escaping @Sendable ([GroupLag.Place: Int64]) -> Void
    ) {
        RecordTimeSearch(loop, partitions.topics, places, reply).goOn()
    }
}

extension ShardReport {
    fileprivate mutating func add(_ entry: TopicEntry, withOtherLogs: Bool) {
        if entry.metrics.hasOwnSeries { topics.append((entry.name, entry.metrics.counts)) }
        for (index, route) in entry.partitions.enumerated() {
            guard let hosted = route.hosted else { continue }
            let (replica, log) = (hosted.replica, hosted.log)
            partitionCount += 1
            producerIDs += log.producerCount
            if replica.failure != nil { failedPartitions += 1 }
            let corrupt = log.corruptOffsets
            if !corrupt.isEmpty {
                let offsets = corrupt.reduce(0) { $0 &+ Int64($1.count) }
                damage[hosted.directory, default: .init()].add(DamageCount(partitions: 1, offsets: offsets))
            }
            if index < entry.metrics.partitionSeries {
                partitions.append(
                    PartitionReport(
                        topic: entry.name, topicID: entry.id, partition: Int32(index), sizeBytes: log.size,
                        segments: log.segmentCount, logStartOffset: log.logStartOffset, logEndOffset: log.logEndOffset,
                        highWatermark: replica.highWatermark, lastStableOffset: replica.lastStableOffset))
            } else {
                otherPartitions.count += 1
                otherPartitions.sizeBytes += log.size
                otherPartitions.segments += log.segmentCount
                if withOtherLogs {
                    otherLogs[hosted.id] = LogBounds(
                        topic: entry.id, start: log.logStartOffset, end: replica.highWatermark)
                }
            }
        }
    }
}
