import MartletConfiguration
import MartletController
import MartletHTTPServer
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// A feature of the broker, such as groups or mirrors. Each shard has one instance, which is used only on that shard's
/// thread.
///
/// Services are created and notified in the order of the broker's list, and stopped in the reverse order. No service is
/// called in every tick: one that has to append in a tick uses `PartitionWriter.beforeWrites`.
package protocol ShardService: AnyObject, SendableMetatype {
    /// State shared by the instances of all shards, such as worker threads.
    associatedtype Shared: Sendable = Void

    /// Makes the shared state. Called once, before the shards start.
    ///
    /// - Throws: if the broker cannot start with this service.
    static func makeShared(_ context: BrokerContext) throws -> Shared

    /// Makes the routes that the service adds to the HTTP server of health and metrics; nil if it has none. That server
    /// starts first, so this is called before `makeShared`.
    static func makeRoutes(_ configuration: BrokerConfiguration, limits: HTTPLimits) -> (any ServiceRoutes)?

    /// Starts the service's own HTTP server, if it has one. Called once, before the shards start.
    ///
    /// - Throws: if the server cannot listen.
    static func startHTTP(_ shared: Shared, context: BrokerContext, security: HTTPSecurity, limits: HTTPLimits)
        throws(StartupError) -> HTTPServer?

    /// Creates the instance of one shard.
    ///
    /// - Parameters:
    ///   - shard: owns the service, which must keep only its parts.
    ///   - peers: the instances on all shards. They cannot be reached before this returns.
    init(shard: ShardContext, shared: Shared, peers: Peers<Self>)

    /// The APIs that the service serves. Read once, when the shard's dispatch table is built.
    var apis: [ServedApi] { get }

    /// The logs are recovered, and the listeners are about to open. Called only on shard 0.
    func brokerStarted(logins: LoginManager)

    /// The shard's `ClusterView` has the new image already. Its partitions may still be opening.
    func metadataChanged(_ delta: ClusterDelta)

    /// The shard has opened the partitions of a change of the metadata.
    func partitionsOpened()

    func becameLeader(_ partition: HostedPartition)

    /// The broker is elected, but leads only after a recovery from the bucket. It may be called repeatedly.
    func mustRecover(_ partition: HostedPartition)

    /// The partition has become a follower, or is closed. It need not have been a leader.
    func resigned(_ partition: HostedPartition)

    /// A client is about to add partitions to these topics.
    ///
    /// - Parameter completion: gets an error for each topic that has to keep its number of partitions.
    func checkNewPartitions(
        of topics: [String], for context: RequestContext, completion: @escaping ([String: ControllerError]) -> Void)

    /// The broker stops. Requests that wait for the service have to get their responses.
    func stop()

    /// Collects the metrics of all shards. Called only on shard 0; `completion` has to run there within
    /// `MetricsGatherer.timeout`.
    func collectMetrics(completion: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void)
}

/// A service's part of the HTTP server of health and metrics.
package protocol ServiceRoutes: Sendable {
    /// What the routes serve, for the log.
    var name: String { get }

    /// Adds the routes, and raises the limits that they need raised.
    func add(to routes: inout HTTPRoutes, limits: inout HTTPLimits)

    /// Connects the routes with their service. Called on shard 0, after `brokerStarted` of all services.
    func connect(to shard: ShardContext)
}

extension ShardService {
    package static func makeRoutes(_: BrokerConfiguration, limits: HTTPLimits) -> (any ServiceRoutes)? { nil }

    package static func startHTTP(_: Shared, context _: BrokerContext, security _: HTTPSecurity, limits _: HTTPLimits)
        throws(StartupError)
        -> HTTPServer?
    { nil }

    package var apis: [ServedApi] { [] }
    package func brokerStarted(logins: LoginManager) {}
    package func metadataChanged(_ delta: ClusterDelta) {}
    package func partitionsOpened() {}
    package func becameLeader(_ partition: HostedPartition) {}
    package func mustRecover(_ partition: HostedPartition) {}
    package func resigned(_ partition: HostedPartition) {}
    package func checkNewPartitions(
        of _: [String], for _: RequestContext, completion: @escaping ([String: ControllerError]) -> Void
    ) {
        completion([:])
    }
    package func stop() {}
    package func collectMetrics(completion: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        completion(.success(MetricsSection { _ in }))
    }
}

extension ShardService where Shared == Void {
    package static func makeShared(_: BrokerContext) {}
}

extension ShardService {
    /// Starts what the shards share of this service.
    ///
    /// - Throws: as `makeShared` and `startHTTP`.
    package static func start(
        _ context: BrokerContext, security: HTTPSecurity, limits: HTTPLimits
    ) throws -> StartedService {
        let shared = try makeShared(context)
        let http = try startHTTP(shared, context: context, security: security, limits: limits)
        return StartedService(type: Self.self, http: http) { shard, mesh in
            // Every shard has the same services in the same order.
            let index = shard.services.count
            let peers = mesh.peers { unsafeDowncast($0.context.services[index], to: Self.self) }
            return Self(shard: shard, shared: shared, peers: peers)
        }
    }
}

extension RequestContext {
    /// Asks all services whether topics may get more partitions, and completes with the errors of those that may not.
    package func checkNewPartitions(of topics: [String], completion: @escaping ([String: ControllerError]) -> Void) {
        let refusals = ResultCollector<[String: ControllerError]>(count: shard.services.count) { refusals in
            completion(Dictionary(refusals.joined().map { ($0.key, $0.value) }) { first, _ in first })
        }
        for (index, service) in shard.services.enumerated() {
            service.checkNewPartitions(of: topics, for: self) { refusals.put($0, at: index) }
        }
    }
}

/// A service of a broker whose shards have yet to create their instances.
package struct StartedService: Sendable {
    package let type: any ShardService.Type
    package let http: HTTPServer?
    let makeInstance: @Sendable (ShardContext, ShardMesh<BrokerShard>) -> any ShardService
}
