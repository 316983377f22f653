import MartletAdminCore
import MartletClientTelemetry
import MartletPlainText
import MartletTextFormats

/// One figure of a `ClientReport`, with its words.
package struct FigureRow {
    enum Unit: String {
        case milliseconds
        case percent
        case count
        case bytes
        case bytesPerSecond
    }

    let name: String
    package let title: String
    let value: Double
    let unit: Unit
    /// What one has to know to read it.
    package var note: String?

    /// The value with its unit.
    package var text: String {
        let whole = Int64(clampingRounded: value)
        let number = value < 10 && Double(whole) != value ? tenths(value) : grouped(whole)
        return switch unit {
        case .milliseconds: "\(number) ms"
        case .percent: "\(number) %"
        case .count: number
        case .bytes: byteCountText(whole)
        case .bytesPerSecond: "\(byteCountText(whole))/s"
        }
    }
}

extension FigureRow {
    init(_ figure: ClientFigure, value: Double, library: ClientLibrary) {
        let unit: Unit =
            switch figure.unit {
            case .milliseconds: .milliseconds
            case .percent: .percent
            case .count: .count
            }
        self.init(name: figure.rawValue, title: figure.title, value: value, unit: unit, note: figure.note(for: library))
    }
}

extension FigureRow: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "name": .string(name), "title": .string(title), "value": .rate(value), "unit": .string(unit.rawValue),
            "text": .string(text), "note": .nullable(note),
        ])
    }
}

extension ClientFigure {
    fileprivate var title: String {
        switch self {
        case .produceLatency: "Request latency"
        case .longestProduceLatency: "Longest request"
        case .queueTime: "Time in its queue"
        case .longestQueueTime: "Longest time in its queue"
        case .bufferWait: "Blocked by a full buffer"
        case .retriedRecords: "Records retried"
        case .failedRecords: "Records failed"
        case .fetchLatency: "Fetch latency"
        case .commitLatency: "Commit latency"
        case .pollIdleTime: "Idle in poll"
        case .longestTimeBetweenPolls: "Longest time between polls"
        case .rebalances: "Rebalances"
        case .rebalanceTime: "Time in rebalances"
        case .assignedPartitions: "Assigned partitions"
        case .throttleTime: "Throttled per request"
        case .newConnections: "New connections"
        }
    }

    fileprivate func note(for library: ClientLibrary) -> String? {
        switch (self, library) {
        case (.queueTime, .librdkafka): "without the wait for linger.ms"
        case (.queueTime, _): "with the wait for linger.ms"
        case (.produceLatency, .franzGo): "of the slowest broker"
        case (.fetchLatency, _): "with the wait for new records"
        // See findings/java-consumer-is-at-most-half-idle.sh.
        case (.pollIdleTime, .java): "Java reports 50 % when it does nothing but wait"
        case (.longestTimeBetweenPolls, _): "with the time in poll"
        case (.pollIdleTime, _): "the rest is spent on processing"
        case (.retriedRecords, _), (.failedRecords, _), (.rebalances, _), (.rebalanceTime, _), (.newConnections, _):
            "since its first report"
        default: nil
        }
    }
}
