import MartletAdminCore
import MartletTextFormats

/// The results of a benchmark.
package struct BenchReport: Sendable {
    /// `produce`, `consume` or `latency`.
    let command: String
    package var records = 0
    /// The size of all keys and values before compression.
    var bytes = 0
    package var failed = 0
    /// The time from the first record to the last.
    package var seconds = 0.0
    /// The latencies until records were `acknowledged` or `consumed`.
    package var latencies: [(name: String, distribution: LatencyDistribution)] = []
    /// The options of the benchmark.
    package var settings: [JSON.Member] = []

    package var recordsPerSecond: Double { seconds > 0 ? Double(records) / seconds : 0 }
    package var bytesPerSecond: Double { seconds > 0 ? Double(bytes) / seconds : 0 }
}

extension BenchReport {
    /// Adds the options of the benchmark.
    mutating func note(_ load: Load, partitions: Int) {
        settings += [JSON.Member("size", .integer(load.size)), JSON.Member("partitions", .integer(partitions))]
        settings += load.producerSettings
        settings += [JSON.Member("rate", .nullable(load.rate)), JSON.Member("warmUp", .integer(load.warmUp))]
    }
}

extension BenchReport: JSONRepresentable {
    package var json: JSON {
        let measured = latencies.filter { $0.distribution.count > 0 }.map { name, distribution in
            var parts = distribution.percentiles.map { JSON.Member($0.name, milliseconds(Double($0.nanoseconds))) }
            parts.append(JSON.Member("max", milliseconds(Double(distribution.maximum))))
            parts.append(JSON.Member("mean", milliseconds(distribution.mean ?? 0)))
            return JSON.Member(name, .object(parts))
        }
        return JSON(members: [
            "command": .string(command), "records": .integer(records), "bytes": .integer(bytes),
            "failed": .integer(failed),
            "seconds": .number("\(seconds)"), "recordsPerSecond": .number("\(recordsPerSecond)"),
            "bytesPerSecond": .number("\(bytesPerSecond)"), "settings": .object(settings),
            "latencyMilliseconds": .object(measured),
        ])
    }

    /// Milliseconds, rounded to three digits after the point.
    private func milliseconds(_ nanoseconds: Double) -> JSON { .number("\((nanoseconds / 1e3).rounded() / 1e3)") }
}
