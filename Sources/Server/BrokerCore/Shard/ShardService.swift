import HTTPServer
import Metadata
import Partitions
import Runtime

/// A feature of the broker, such as groups or mirrors. Each shard has one instance, which is used only on that shard's thread.
///
/// Services are created and notified in the order of the broker's list, and stopped in the reverse order. No service is called
/// in every tick: one that has to append in a tick uses `PartitionWriter.beforeWrites`.
package protocol ShardService: AnyObject, SendableMetatype {
    /// State shared by the instances of all shards, such as worker threads.
    associatedtype Shared: Sendable = Void

    /// Called once, before the shards start.
    ///
    /// - Throws: if the broker cannot start with this service.
    static func makeShared(_ context: BrokerContext) throws -> Shared

    /// Starts a server with the service's HTTP routes, if it has any. Called once, before the shards start.
    ///
    /// - Throws: if the server cannot listen.
    static func startHTTP(_ shared: Shared, _ context: BrokerContext, _ security: HTTPSecurity, _ limits: HTTPLimits)
        throws(StartupError) -> HTTPServer?

    /// - Parameters:
    ///   - shard: owns the service, which must keep only its parts.
    ///   - peers: the instances on all shards. They cannot be reached before this returns.
    init(_ shard: ShardContext, _ shared: Shared, _ peers: Peers<Self>)

    /// Read once, when the shard's dispatch table is built.
    var apis: [ServedApi] { get }

    /// The logs are recovered, and the listeners are about to open. Called only on shard 0.
    func brokerStarted(logins: LoginManager)

    /// The shard's `ClusterView` has the new image already. Its partitions may still be opening.
    func metadataChanged(_ delta: ClusterDelta)

    /// The shard has opened the partitions of a change of the metadata.
    func partitionsOpened()

    func becameLeader(_ partition: HostedPartition)

    /// The partition has become a follower, or is closed. It need not have been a leader.
    func resigned(_ partition: HostedPartition)

    /// The broker stops. Requests that wait for the service have to get their responses.
    func stop()

    /// Collects the metrics of all shards. Called only on shard 0; `then` has to run there within `MetricsGatherer.timeout`.
    func collectMetrics(then: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void)
}

extension ShardService {
    package static func startHTTP(_: Shared, _: BrokerContext, _: HTTPSecurity, _: HTTPLimits) throws(StartupError)
        -> HTTPServer?
    { nil }

    package var apis: [ServedApi] { [] }
    package func brokerStarted(logins: LoginManager) {}
    package func metadataChanged(_ delta: ClusterDelta) {}
    package func partitionsOpened() {}
    package func becameLeader(_ partition: HostedPartition) {}
    package func resigned(_ partition: HostedPartition) {}
    package func stop() {}
    package func collectMetrics(then: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        then(.success(MetricsSection { _ in }))
    }
}

extension ShardService where Shared == Void {
    package static func makeShared(_: BrokerContext) {}
}

extension ShardService {
    /// Starts what the shards share of this service.
    ///
    /// - Throws: as `makeShared` and `startHTTP`.
    package static func start(_ context: BrokerContext, _ security: HTTPSecurity, _ limits: HTTPLimits) throws
        -> StartedService
    {
        let shared = try makeShared(context)
        return StartedService(type: Self.self, http: try startHTTP(shared, context, security, limits)) { shard, mesh in
            // Every shard has the same services in the same order.
            let index = shard.services.count
            return Self(shard, shared, mesh.peers { unsafeDowncast($0.context.services[index], to: Self.self) })
        }
    }
}

/// A service of a broker whose shards have yet to create their instances.
package struct StartedService: Sendable {
    package let type: any ShardService.Type
    package let http: HTTPServer?
    let makeInstance: @Sendable (ShardContext, ShardMesh<BrokerShard>) -> any ShardService
}
