import MartletBrokerCore
import MartletBytes
import MartletClientTelemetry
import MartletConfiguration
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletRuntime

/// A shard's part in client telemetry (KIP-714).
package final class TelemetryService: ShardService {
    /// The broker's collector, which is on shard 0.
    let collectors: Peers<TelemetryCollector>
    let isEnabled: Bool
    /// `telemetry.max.bytes`.
    let maximumBytes: Int
    private(set) var subscriptions = Subscriptions([:])
    /// Of the connections that have pushed, by the numbers of their sessions.
    var pushHistories: [UInt64: PushHistory] = [:]
    private let view: ClusterView
    private let loop: EventLoop
    /// Only that of shard 0 is used.
    private let collector: TelemetryCollector
    /// Only on shard 0.
    private let cleaner: WatchCleaner?

    package init(shard: ShardContext, shared _: Void, peers: Peers<TelemetryService>) {
        view = shard.view
        loop = shard.loop
        let settings = shard.view.configurationAtStart.settings
        isEnabled = settings[.telemetryEnable]
        maximumBytes = Int(settings[.telemetryMaxBytes])
        collector = TelemetryCollector(loop: shard.loop)
        collectors = peers.map { $0.collector }
        cleaner = peers.index == 0 ? WatchCleaner(shard: shard) : nil
        shard.environment.closeObservers.append { [weak self] session in
            self?.pushHistories[session.identity.number] = nil
        }
    }

    package var apis: [ServedApi] {
        let description = ServedApi(.describeClientTelemetry, self, DescribeClientTelemetryHandler.handle)
        guard isEnabled else { return [description] }
        return [
            description,
            ServedApi(.getTelemetrySubscriptions, self, GetTelemetrySubscriptionsHandler.handle),
            ServedApi(.pushTelemetry, self, PushTelemetryHandler.handle),
        ]
    }

    package func metadataChanged(_ delta: ClusterDelta) {
        guard delta.changedConfigurations.contains(where: { $0.kind == .clientMetrics }) else { return }
        var settings: [String: [String: String]] = [:]
        for resource in view.image.configuredResources where resource.kind == .clientMetrics {
            settings[resource.name.text] = view.image.configuration(of: resource)
        }
        let knownProblems = subscriptions.problems
        subscriptions = Subscriptions(settings)
        cleaner?.watchesChanged(to: subscriptions.watches)
        if collectors.index == 0 { logProblems(except: knownProblems) }
    }

    package func stop() { cleaner?.watchesChanged(to: []) }

    package func collectMetrics(completion: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        completion(.success(collector.metrics(maximumClients: Int(view.liveSettings[.metricsClients]))))
    }

    /// Returns what a client has to push now, and notes on its connection when its next request is due.
    func assign(to client: ClientInstance, on session: ClientSession) -> Assignment {
        let now = loop.wallTime
        let assignment = subscriptions.assignment(
            for: client, idleIntervalMs: view.liveSettings[.telemetryIdleIntervalMs], now: now)
        session.telemetryDueMs = now.timestamp + assignment.intervalMs
        return assignment
    }

    private func logProblems(except known: [String: String]) {
        for (name, problem) in subscriptions.problems where known[name] != problem {
            Logger(label: "broker").warning(
                "a subscription to client metrics has no effect", metadata: ["name": "\(name)", "reason": "\(problem)"])
        }
    }
}

extension ClientInstance {
    /// The instance that has sent a request. Its texts are clipped like those in the list of clients.
    init(id: UUID, of context: RequestContext) {
        self.init(
            id: id, clientID: context.request.clientID.clippedForAudit,
            software: context.clientSoftware?.clippedForAudit ?? "", principal: context.principal.description,
            host: context.clientHost, port: context.clientPort)
    }
}
