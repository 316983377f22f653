import MartletBrokerCore
import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletScrubbing

/// Finds damage that no client reads. Shard 0 has the `Scrubber`, and the other shards pass their requests to it.
package final class ScrubberService: ShardService {
    private let peers: Peers<ScrubberService>
    private let scrubber: Scrubber?

    /// The scrubber has its own threads, so that no consumer's read waits behind it.
    package static func makeShared(_: BrokerContext) throws -> BlockingPool {
        try BlockingPool(name: "scrubber", threads: ScrubRate.maximumReads, priority: .background)
    }

    package init(shard: ShardContext, shared pool: BlockingPool, peers: Peers<ScrubberService>) {
        self.peers = peers
        scrubber = peers.index == 0 ? Scrubber(shard: shard, pool: pool) : nil
    }

    package var apis: [ServedApi] {
        [
            ServedApi(.manageScrubber, self, ManageScrubberHandler.handle),
            ServedApi(.compareReplicas, self, CompareReplicasHandler.handle),
        ]
    }

    package func brokerStarted(logins: LoginManager) { scrubber?.background.start() }

    package func metadataChanged(_ delta: ClusterDelta) { scrubber?.metadataChanged(delta) }

    package func stop() { scrubber?.stop() }

    package func collectMetrics(completion: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        scrubber?.measure { completion(.success(MetricsSection($0.write))) }
    }

    /// Runs `work` on shard 0, and `completion` on this shard.
    func callScrubber<Reply: Sendable>(
        _ work: @escaping @Sendable (Scrubber, @escaping (Reply) -> Void) -> Void, completion: @escaping (Reply) -> Void
    ) {
        peers.call(
            0, { service, reply in if let scrubber = service.scrubber { work(scrubber, reply) } },
            completion: completion)
    }
}
