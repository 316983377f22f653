import MartletBrokerCore
public import MartletConfiguration
public import MartletFiles
import MartletHTTPServer
import MartletMetadata
import MartletRegistryService
public import MartletRuntime

/// A broker inside this process: started, then reached over its listeners, then stopped.
///
/// The broker has threads of its own. Several brokers may run in one process on different directories.
public final class BrokerServer: Sendable {
    /// The open listeners, with the ports that they actually have.
    public let endpoints: [BoundListener]
    public var clusterID: String { broker.context.identity.id }
    /// The HTTP addresses of metrics and health, with the ports that they actually have.
    public var httpEndpoints: [HostPort] { broker.threads.http?.endpoints ?? [] }
    /// The same for the schema registry.
    public var registryEndpoints: [HostPort] {
        broker.threads.services.first { $0.type == SchemaRegistryService.self }?.http?.endpoints ?? []
    }

    /// The broker's fatal error; nil if there is none.
    public var failure: StartupError? { broker.context.status.failure }

    let broker: StartedBroker
    /// Receives, at the stop, whether everything was made durable. Created at the start, because there may be no file
    /// descriptor left for it at the end.
    private let outcome: Rendezvous<Bool>

    /// Starts a broker. Returns when its logs are recovered and its listeners are open.
    ///
    /// - Parameters:
    ///   - build: the version and commit that the metrics report.
    ///   - interruption: can end the start.
    ///   - failed: is called on another thread if the broker cannot go on after it has started. Stop it then.
    /// - Throws: `StartupError`, whose description says what to do.
    public static func start(
        _ configuration: BrokerConfiguration, fileSystem: any FileSystem = RealFileSystem(),
        build: BuildInfo = .unknown, interruption: StartInterruption = StartInterruption(),
        failed: @escaping @Sendable (StartupError) -> Void = { _ in }
    ) throws(StartupError) -> BrokerServer {
        let started: Rendezvous<StartedBroker.Outcome>
        let stopped: Rendezvous<Bool>
        do {
            started = try Rendezvous()
            stopped = try Rendezvous()
        } catch {
            throw StartupError(.environment, "\(error)")
        }
        interruption.begin { started.put(.failure(StartupError(.interrupted, "the start was interrupted"))) }
        let broker = try StartedBroker.begin(
            configuration, fileSystem: fileSystem, build: build, interruption: interruption, failed: failed,
            completion: { started.put($0) })
        switch started.wait() {
        case .success(let endpoints): return BrokerServer(broker, endpoints: endpoints, outcome: stopped)
        case .failure(let error):
            if broker.hasOpenLogs {
                // The next start finds closed logs, and need not recover them.
                broker.end(within: .zero) { stopped.put($0) }
                let isClean = stopped.wait()
                broker.close(isClean: isClean)
            } else {
                broker.abandon()
            }
            throw error
        }
    }

    private init(_ broker: StartedBroker, endpoints: [BoundListener], outcome: Rendezvous<Bool>) {
        self.broker = broker
        self.endpoints = endpoints
        self.outcome = outcome
    }

    /// Stops cleanly: accepts no more requests, completes the accepted ones, makes every log durable, and records the
    /// clean stop in the log directories. Blocks until everything is done. Call it only once.
    ///
    /// - Parameter timeout: how long connections may take to finish.
    public func stop(timeout: Interval = .seconds(5)) {
        broker.end(within: timeout) { [outcome] in outcome.put($0) }
        let isClean = outcome.wait()
        broker.close(isClean: isClean)
    }

    /// Ends the broker as `kill -9` ends a process: it hands nothing over and makes nothing durable, and the next start
    /// checks the logs. For tests. Call it only once, and not after `stop`.
    public func kill() { broker.abandon() }

    /// How many brokers of the cluster are active, as known to every shard of this one.
    ///
    /// - Throws: `SystemError` if the descriptor to wait on cannot be created.
    public func runningBrokerCount() throws(SystemError) -> Int {
        var least = Int.max
        for shard in broker.shards {
            let counted = try Rendezvous<Int>()
            shard.post(.call { counted.put($0.view.image.brokers.values.count(where: \.isActive)) })
            least = min(least, counted.wait())
        }
        return least
    }
}
