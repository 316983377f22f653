import MartletConfiguration
import MartletDiskScheduler
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetrics
import MartletPartitions
import MartletReplication
import MartletRuntime

extension BrokerShard {
    /// This shard's counters and its present state.
    func report() -> ShardReport {
        var report = ShardReport(disk: partitions.diskStatistics, loop: loop.statistics)
        report.apis = environment.requests.counts
        report.otherTopics = partitions.series.retiredOthers
        report.retiredTopics = partitions.series.retired
        report.memory = MemoryReport(
            budget: ObjectIdentifier(loop.options.memory), used: loop.options.memory.used,
            limit: loop.options.memory.limit)
        report.fetchSessions = fetches.sessions.count
        report.fetchSessionPartitions = fetches.sessions.partitionCount
        report.fetchSessionEvictions = fetches.sessions.evictions
        report.parkedFetches = fetches.parkedFetches
        report.failedDirectories = partitions.failedDirectories
        report.quotas = environment.quotas.measures()
        report.compaction = partitions.compaction
        report.audit = environment.access.audit.counts
        for listener in view.configurationAtStart.listeners { report.connections[listener.name] = 0 }
        for session in connections.sessions.all {
            report.connections[session.identity.listener.name, default: 0] += 1
            report.pendingProduces += session.produces.count
        }
        for entry in partitions.topics.entries { report.add(entry) }
        return report
    }

    /// Collects the metrics of all services. Only for shard 0.
    func collectServiceMetrics(completion: @escaping (Result<[MetricsSection], MetricsUnavailable>) -> Void) {
        let services = context.services
        let results = ResultCollector<Result<MetricsSection, MetricsUnavailable>>(count: services.count) { results in
            var sections: [MetricsSection] = []
            for result in results {
                switch result {
                case .success(let section): sections.append(section)
                case .failure(let error):
                    completion(.failure(error))
                    return
                }
            }
            completion(.success(sections))
        }
        for (index, service) in services.enumerated() { service.collectMetrics { results.put($0, at: index) } }
    }
}

extension ShardReport {
    fileprivate mutating func add(_ entry: TopicEntry) {
        if entry.metrics.hasOwnSeries {
            topics.append((entry.name, entry.metrics.counts))
        } else {
            otherTopics.add(entry.metrics.counts)
        }
        for (index, route) in entry.partitions.enumerated() {
            guard let hosted = route.hosted else { continue }
            let replica = hosted.replica
            let log = hosted.log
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
                        topic: entry.name, partition: Int32(index), sizeBytes: log.size,
                        segments: log.segmentCount, logStartOffset: log.logStartOffset, logEndOffset: log.logEndOffset,
                        highWatermark: replica.highWatermark, lastStableOffset: replica.lastStableOffset))
            } else {
                otherPartitions.count += 1
                otherPartitions.sizeBytes += log.size
                otherPartitions.segments += log.segmentCount
            }
        }
    }
}

extension TopicSeries {
    init(_ configuration: BrokerConfiguration.Observability) {
        self.init(
            maximumTopics: configuration.maximumTopicSeries, maximumPartitions: configuration.maximumPartitionSeries)
    }
}
