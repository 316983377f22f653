import MartletKafkaProtocol
import MartletMetrics

extension BrokerReport {
    private static let quantiles = [0.5, 0.75, 0.95, 0.98, 0.99, 0.999]

    /// Writes requests, errors and times by API. The quantiles cover the last minutes only.
    func writeRequests(to writer: inout ExpositionWriter) {
        let apis = apis
        writer.begin("kafka_network_requestmetrics_requests_total", .counter, "Requests.")
        for (key, counts) in apis {
            for name in key.metricNames {
                for (version, count) in counts.requests.enumerated() where count > 0 {
                    writer.sample(count, [Dimension("request", name), Dimension("version", String(version))])
                }
            }
        }
        writer.begin(
            "kafka_network_requestmetrics_errors_total", .counter,
            "Errors in responses, by name; NONE stands for success.")
        for (key, counts) in apis {
            for name in key.metricNames {
                for (index, count) in counts.errors.enumerated() where count > 0 {
                    let error = ErrorCode(rawValue: Int16(index - 1))
                    writer.sample(count, [Dimension("request", name), Dimension("error", "\(error)")])
                }
            }
        }
        func summary(_ suffix: String, of part: (RequestDurations) -> LatencyHistogram, help: String) {
            writer.begin("kafka_network_requestmetrics_\(suffix)", .summary, help)
            for (key, counts) in apis {
                let recent = recent.durations[key].map(part) ?? LatencyHistogram()
                for name in key.metricNames {
                    BrokerReport.writeSummary(
                        part(counts.durations), recent: recent, dimensions: [Dimension("request", name)], to: &writer)
                }
            }
        }
        summary("totaltimems", of: \.total, help: "Milliseconds from a request's arrival to its response.")
        summary(
            "requestqueuetimems", of: \.queue,
            help: "Milliseconds that a request waited for earlier requests of its connection.")
        summary("localtimems", of: \.local, help: "Milliseconds of work on a request, its disk writes included.")
        summary(
            "throttletimems", of: \.throttleOfAll,
            help: "Milliseconds that a client had to pause after the response, because it exceeded a quota.")
        summary(
            "remotetimems", of: \.remote,
            help: "Milliseconds that a request waited for syncs, records or other threads.")
        writer.begin(
            "martlet_request_duration_seconds", .histogram, "Time from a request's arrival to its response.")
        for (key, counts) in apis {
            BrokerReport.writeBuckets(
                counts.durations.total, dimensions: [Dimension("request", key.metricName)], to: &writer)
        }
    }

    /// Writes a summary in milliseconds. Quantiles cover the last minutes, count and sum the whole run.
    static func writeSummary(
        _ whole: LatencyHistogram, recent: LatencyHistogram, dimensions: [Dimension],
        to writer: inout ExpositionWriter
    ) {
        for share in quantiles {
            let quantile = recent.quantile(share).map { $0 * 1_000 } ?? .nan
            writer.sample(quantile, dimensions + [Dimension("quantile", String(share))])
        }
        writer.sample(whole.sumSeconds * 1_000, suffix: "_sum", dimensions)
        writer.sample(whole.count, suffix: "_count", dimensions)
    }

    static func writeBuckets(
        _ histogram: LatencyHistogram, dimensions: [Dimension], to writer: inout ExpositionWriter
    ) {
        for (bound, count) in histogram.octaves {
            writer.sample(count, suffix: "_bucket", dimensions + [Dimension("le", String(bound))])
        }
        writer.sample(histogram.count, suffix: "_bucket", dimensions + [Dimension("le", "+Inf")])
        writer.sample(histogram.sumSeconds, suffix: "_sum", dimensions)
        writer.sample(histogram.count, suffix: "_count", dimensions)
    }
}
