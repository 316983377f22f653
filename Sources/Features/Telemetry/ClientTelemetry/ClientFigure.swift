/// A figure that a watch shows of a client. The libraries report it under different names, or not at all.
///
/// The raw values are the names in DescribeClientTelemetry and in the HTTP API.
package enum ClientFigure: String, CaseIterable, Sendable {
    case produceLatency
    case longestProduceLatency
    case queueTime
    case longestQueueTime
    case bufferWait
    case retriedRecords
    case failedRecords
    case fetchLatency
    case commitLatency
    case pollIdleTime
    case longestTimeBetweenPolls
    case rebalances
    case rebalanceTime
    case assignedPartitions
    case throttleTime
    case newConnections

    package enum Unit: String, Sendable {
        case milliseconds
        case percent
        case count
    }

    /// The full names of the metrics to which a watch subscribes.
    static var subscribedMetrics: [String] { allCases.flatMap(\.metrics).map { SeriesKey.standardPrefix + $0 } }

    package var unit: Unit {
        switch self {
        case .produceLatency, .longestProduceLatency, .queueTime, .longestQueueTime, .fetchLatency, .commitLatency,
            .longestTimeBetweenPolls, .rebalanceTime, .throttleTime:
            .milliseconds
        case .bufferWait, .pollIdleTime: .percent
        case .retriedRecords, .failedRecords, .rebalances, .assignedPartitions, .newConnections: .count
        }
    }

    /// The metrics that give the figure, the best first. franz-go has latencies only for each broker ("node").
    fileprivate var metrics: [String] {
        switch self {
        case .produceLatency: ["producer.request.latency.avg", "producer.node.request.latency.avg"]
        case .longestProduceLatency: ["producer.request.latency.max", "producer.node.request.latency.max"]
        case .queueTime: ["producer.record.queue.time.avg"]
        case .longestQueueTime: ["producer.record.queue.time.max"]
        case .bufferWait: ["producer.bufferpool.wait.ratio"]
        case .retriedRecords: ["producer.record.retry.total"]
        case .failedRecords: ["producer.record.error.total"]
        case .fetchLatency:
            [
                "consumer.fetch.manager.fetch.latency.avg", "consumer.share.fetch.manager.fetch.latency.avg",
                "consumer.node.request.latency.avg",
            ]
        case .commitLatency: ["consumer.coordinator.commit.latency.avg"]
        case .pollIdleTime: ["consumer.poll.idle.ratio.avg", "consumer.share.poll.idle.ratio.avg"]
        case .longestTimeBetweenPolls: ["consumer.time.between.poll.max", "consumer.share.time.between.poll.max"]
        case .rebalances: ["consumer.coordinator.rebalance.total"]
        case .rebalanceTime: ["consumer.coordinator.rebalance.latency.total"]
        case .assignedPartitions: ["consumer.coordinator.assigned.partitions"]
        case .throttleTime: ["producer.produce.throttle.time.avg", "consumer.fetch.manager.fetch.throttle.time.avg"]
        case .newConnections: ["producer.connection.creation.total", "consumer.connection.creation.total"]
        }
    }
}

extension StoredInstance {
    /// The figures that the instance reports, in their units.
    ///
    /// Of a metric with a series for each broker, the highest value counts. Sums count from the first push on. That
    /// push covers an unknown time, and librdkafka leaves its first connections out of it.
    package var figures: [(figure: ClientFigure, value: Double)] {
        var highest: [String: Double] = [:]
        for (key, series) in series {
            highest[key.name] = max(highest[key.name] ?? 0, series.observedValue)
        }
        return ClientFigure.allCases.compactMap { figure in
            guard let value = figure.metrics.compactMap({ highest[$0] }).first else { return nil }
            return (figure, figure.unit == .percent ? 100 * value : value)
        }
    }
}
