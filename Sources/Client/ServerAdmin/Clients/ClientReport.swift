import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaMessages

/// What the clients with one client id report (KIP-714), beside what the brokers see of them.
package struct ClientReport {
    package enum State: String {
        /// An instance pushes its metrics.
        case reporting
        /// The client is watched, and has yet to learn of that.
        case waiting
        /// The client would report if it were watched.
        case unwatched
        /// The client does not ask for subscriptions.
        case silent
        case disconnected
        /// The brokers do not offer telemetry.
        case disabled
    }

    /// A client's first push comes at most one and a half intervals of a watch after it has learnt of the watch.
    private static let firstPushMs: Int64 = 7_500

    let connections: [ClientSummary]
    /// They outlast the connections. The most recent one comes first.
    let refusedWrites: [RefusedWriteSummary]
    /// Those that still push. If there are none, those that have pushed last.
    package let instances: [Instance]
    package let omittedInstances: Int
    /// The time until the watch ends; nil if there is none.
    package let watchRemainingMs: Int64?
    /// Why the report may be incomplete.
    package internal(set) var problems: [ClientError]
    /// A partition of the client in which its group is stuck. It is looked for only if the client seems slow.
    var stuck: StuckPartition?
    private let isEnabled: Bool
    /// The time until the first of the clients makes its next telemetry request; nil if none has made any.
    private let nextRequestInMs: Int64?

    /// - Parameter telemetry: the responses of the brokers.
    package init(
        connections: [ClientSummary], telemetry: [DescribeClientTelemetryResponse],
        refusedWrites: [DescribeUsageResponse.RefusedWrites] = [], problems: [ClientError]
    ) {
        self.refusedWrites = RefusedWriteSummary.summarize(refusedWrites)
        self.connections = connections
        self.problems = problems
        instances = Self.instances(in: telemetry)
        isEnabled = telemetry.contains(where: \.isEnabled)
        omittedInstances = telemetry.reduce(0) { $0 + Int($1.omittedInstances) }
        watchRemainingMs = telemetry.flatMap { broker in broker.watchEndsMs.map { $0 &- broker.nowMs } }.max()

        let nowMs = telemetry.map(\.nowMs).max() ?? 0
        let dueTimes = connections.map(\.connection.telemetryDueMs).filter { $0 >= 0 }
        // A client that has turned to another broker leaves an old time on its connection to the former one.
        let nextDueMs = dueTimes.filter { $0 >= nowMs }.min() ?? dueTimes.max()
        nextRequestInMs = nextDueMs.map { max($0 &- nowMs, 0) }
    }

    package var state: State {
        if connections.isEmpty { return .disconnected }
        if !isEnabled { return .disabled }
        if isReporting { return .reporting }
        if nextRequestInMs == nil { return .silent }
        return watchRemainingMs == nil ? .unwatched : .waiting
    }

    /// An instance that pushes rarely, and only the metrics of another subscription, does not count.
    private var isReporting: Bool {
        let pushesOften = (nextRequestInMs ?? .max) <= Self.firstPushMs
        return instances.contains { $0.reported.isCurrent && (pushesOften || !$0.figures.isEmpty) }
    }

    /// Explains the state in whole sentences.
    package var status: String {
        switch state {
        case .reporting:
            return "The client reports its metrics."
        case .waiting:
            let seconds = (nextRequestInMs ?? 0) / 1_000 + Self.firstPushMs / 1_000
            return """
                The first report is expected within about \(seconds) seconds. A client learns of a watch only when it \
                next asks for its subscription.
                """
        case .unwatched:
            return "While it is watched, this client reports its own latencies, queue times and rebalances."
        case .silent:
            return """
                This client has not asked for a subscription, so a watch gets no report from it. \
                \(library.reasonForSilence)
                """
        case .disconnected:
            return "No client with this id is connected."
        case .disabled:
            return "Clients cannot report, because martlet.telemetry.enable is false on the brokers."
        }
    }
}
