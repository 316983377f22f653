import MartletBytes
import MartletMetrics
import MartletQuotas

extension BrokerReport {
    /// The maximum number of series for each kind of quota. Further clients have no series.
    private static let maximumQuotaSeries = 1_000

    private struct Use {
        var rate = 0.0
        var throttledMs = 0.0
        var throttles = 0.0

        /// Every shard measures the rate of the whole broker, some with a short delay, so the highest value counts.
        /// Pauses are counted on one shard each, so they are summed.
        mutating func add(_ measure: QuotaUsage<QuotaKey>.Measure) {
            rate = max(rate, measure.rate)
            throttledMs += measure.throttledMs
            throttles += measure.throttles
        }

        var averageThrottleMs: Double { throttles > 0 ? throttledMs / throttles : 0 }
    }

    /// Writes how much of their quotas clients use, and how long they have to pause.
    func writeQuotas(to writer: inout ExpositionWriter) {
        var uses: [QuotaKind: [QuotaKey: Use]] = [:]
        for measure in shards.flatMap(\.quotas) {
            uses[measure.key.kind, default: [:]][measure.key, default: Use()].add(measure)
        }
        writer.begin(
            "martlet_quota_measures", .gauge, "Users, client ids and pairs of both whose use of a quota is measured.")
        for kind in QuotaKind.allCases { writer.sample(uses[kind]?.count ?? 0, [Dimension("quota", kind.quotaName)]) }
        for kind in QuotaKind.allCases {
            let sorted = uses[kind, default: [:]].sorted { $0.key.sortKey < $1.key.sortKey }
            let rows = sorted.prefix(BrokerReport.maximumQuotaSeries)
            guard !rows.isEmpty else { continue }
            let family = "kafka_server_\(kind.metricName)"
            if let (suffix, help) = kind.rate {
                writer.begin("\(family)_\(suffix)", .gauge, help)
                for (key, use) in rows { writer.sample(use.rate, key.dimensions) }
            }
            writer.begin(
                "\(family)_throttle_time", .gauge,
                "Recent average of the pauses that the quota demanded, in milliseconds.")
            for (key, use) in rows { writer.sample(use.averageThrottleMs, key.dimensions) }
        }
    }
}

extension QuotaKind {
    /// The quota's name in Kafka's metrics.
    fileprivate var metricName: String {
        switch self {
        case .produce: "produce"
        case .fetch: "fetch"
        case .request: "request"
        case .controllerMutation: "controllermutation"
        }
    }

    /// The metric for the use of the quota; nil if shards do not measure it.
    fileprivate var rate: (name: String, help: String)? {
        switch self {
        case .produce, .fetch: ("byte_rate", "Bytes per second of clients with such a quota.")
        case .request: ("request_time", "Percent of a thread's time used by clients with such a quota.")
        case .controllerMutation: nil
        }
    }
}

extension QuotaKey {
    fileprivate var sortKey: (Name, Name) { (user ?? "", clientID ?? "") }

    fileprivate var dimensions: [Dimension] {
        [Dimension("user", user?.text ?? ""), Dimension("client_id", clientID?.text ?? "")]
    }
}
