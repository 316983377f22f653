import MartletBrokerCore
import MartletBytes
import MartletEtcdStore
import MartletLogging
import MartletRuntime

/// Detects that etcd has not responded for the length of a lease, and then reports to the shards which followers still
/// fetch.
///
/// Others may have elected new leaders by then. What a leader accepts without its followers would be truncated later.
/// If another broker shows that they have, this one accepts no connections until it has caught up, so that its clients
/// use the others.
final class IsolationWatch {
    private static let interval = Interval.seconds(1)
    private static let lease = Interval.seconds(Int64(OwnLease.seconds))

    private let loop: EventLoop
    private let shards: [ShardContacts]
    private let gate: ConnectionGate
    /// When etcd last responded; nil for a broker that is not a member of a cluster now.
    private let respondedAt: () -> MonotonicTime?
    /// Whether the others go on without this broker, by metadata that it has not read.
    private let isLeftBehind: () -> Bool
    private let log = Logger(label: "cluster")
    private var isSilent = false
    private var isClosed = false

    init(
        _ loop: EventLoop, _ shards: [ShardContacts], gate: ConnectionGate, respondedAt: @escaping () -> MonotonicTime?,
        isLeftBehind: @escaping () -> Bool
    ) {
        self.loop = loop
        self.shards = shards
        self.gate = gate
        self.respondedAt = respondedAt
        self.isLeftBehind = isLeftBehind
        loop.repeat(every: IsolationWatch.interval) { [weak self] in self?.look() }
    }

    private func look() {
        let wasSilent = isSilent
        isSilent = respondedAt().map { loop.now - $0 >= IsolationWatch.lease } ?? false
        if isSilent {
            collectContacts(shards[...], heard: [])
        } else if wasSilent {
            for shard in shards { shard.setReachable(nil) }
        }
        guard isSilent, !isClosed, isLeftBehind() else { return openIfCaughtUp() }
        log.warning(
            "this broker has lost etcd, and the others go on without it: it closes its connections until it has caught up"
        )
        isClosed = true
        gate.close()
    }

    /// To be called when the shards have been sent a change of the metadata.
    func openIfCaughtUp() {
        guard isClosed, !isLeftBehind() else { return }
        log.info("this broker has caught up with the metadata: it takes connections again")
        isClosed = false
        gate.reopen(after: shards)
    }

    /// Collects the recent contacts of each shard in turn, then sends their union to all shards.
    private func collectContacts(_ rest: ArraySlice<ShardContacts>, heard: Set<NodeID>) {
        guard let shard = rest.first else {
            if isSilent { for shard in shards { shard.setReachable(heard) } }
            return
        }
        shard.followers(
            loop.expect { [weak self] followers in
                guard let self else { return }
                let recent = followers.filter { self.loop.now - $0.value < IsolationWatch.lease }
                collectContacts(rest.dropFirst(), heard: heard.union(recent.keys))
            })
    }
}
