import MartletBytes
import MartletMetadata

/// What etcd has under the name of a cluster.
public struct EtcdContents: Sendable {
    public let prefix: String
    /// nil if no broker has stored one.
    public let clusterID: String?
    /// nil if the log is empty.
    public let copy: MetadataCopy?
}

/// The part of an offline recovery that talks to etcd: it reads what is there, and stores a `RecoveryPlan`.
public final class OfflineRecovery {
    /// The leases in a restored etcd last for some seconds, although their brokers do not run.
    private static let leaseChecks = (count: 30, intervalMs: Int64(500))
    private static let readTimeoutMs: Int64 = 120_000
    private static let attempts = 4

    private let client: RepeatingClient
    private let keys: StoreKeys

    public init(
        _ etcd: any EtcdClient, timers: any EtcdTimers, random: any RandomNumberGenerator,
        settings: EtcdMetadataLog.Settings
    ) {
        client = RepeatingClient(etcd, timers: timers, random: random, partSize: settings.largestValue)
        keys = StoreKeys(prefix: settings.prefix)
    }

    /// Reads the metadata in etcd, once no broker has a lease there.
    ///
    /// - Parameter completion: gets `running`, `unavailable` or `unreadable` if that fails.
    public func read(completion: @escaping (Result<EtcdContents, RecoveryProblem>) -> Void) {
        awaitLeases(checksLeft: OfflineRecovery.leaseChecks.count, completion)
    }

    /// Replaces the log in etcd, unless it has changed since it was read.
    ///
    /// - Parameter completion: gets the reason if the log is not recovered.
    public func store(_ plan: RecoveryPlan, completion: @escaping (RecoveryProblem?) -> Void) {
        MetadataRecovery(client, keys, plan.replacement, if: .endsWith(plan.etcdHead), completion: completion).run(
            isDryRun: false)
    }

    private func awaitLeases(checksLeft: Int, _ completion: @escaping (Result<EtcdContents, RecoveryProblem>) -> Void) {
        let life = LivenessKeys(prefix: keys.prefix)
        let reads = EtcdTransaction([.read(life.alive, namesOnly: true), .read(EtcdKeys(keys.clusterID))])
        client.run(reads, attempts: OfflineRecovery.attempts) { [self] result in
            let response: EtcdResponse
            do throws(EtcdError) { response = try result.get() } catch {
                return completion(.failure(.unavailable(error)))
            }
            guard response.reads.count == 2 else { return completion(.failure(.unreadable)) }
            let running = response.reads[0].compactMap { life.broker($0.key) }
            if running.isEmpty {
                return readLog(
                    of: response.reads[1].first.map { String(decoding: $0.value, as: UTF8.self) }, completion)
            }
            guard checksLeft > 1 else { return completion(.failure(.running(running.sorted()))) }
            client.timers.schedule(afterMilliseconds: OfflineRecovery.leaseChecks.intervalMs) { [self] in
                awaitLeases(checksLeft: checksLeft - 1, completion)
            }
        }
    }

    private func readLog(of clusterID: String?, _ completion: @escaping (Result<EtcdContents, RecoveryProblem>) -> Void)
    {
        let reader = LogReader(client, keys: keys, remembered: nil)
        let follower = MetadataFollower()
        let end = { [unowned reader] (result: Result<EtcdContents, RecoveryProblem>) in
            guard reader.state != .closed else { return }
            reader.close()
            completion(result)
        }
        reader.deliver = follower.receive
        reader.onStop = { _ in end(.failure(.unreadable)) }
        client.timers.schedule(afterMilliseconds: OfflineRecovery.readTimeoutMs) { [client, reader] in
            if reader.state == .closed { return }
            end(.failure(client.problem.map { .unavailable($0) } ?? .unreadable))
        }
        reader.start { [keys, unowned reader] in
            guard follower.failure == nil else { return end(.failure(.unreadable)) }
            let copy = reader.copy(of: follower.image, clusterID: clusterID ?? "", time: 0)
            end(.success(EtcdContents(prefix: keys.prefix, clusterID: clusterID, copy: copy)))
        }
    }
}
