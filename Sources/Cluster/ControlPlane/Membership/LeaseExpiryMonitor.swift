import MartletBytes
import MartletClocks

/// Decides which brokers are dead because their leases have ended.
///
/// The broker with the lowest id acts first. If it does not, the others follow one after the other: two that act at the same time do
/// no harm, but one of them has worked in vain.
struct LeaseExpiryMonitor {
    /// How much later each broker acts than the one before it.
    static let step = Interval.milliseconds(200)

    private struct Absence {
        let epoch: BrokerEpoch
        let since: MonotonicTime
    }

    private let nodeID: NodeID
    /// How long a lease lasts.
    private let lease: Interval
    /// When etcd last responded.
    private var lastResponse = MonotonicTime.distantPast
    /// Before this time a missing key proves nothing: etcd, or this broker, was away, and others may not have been able to
    /// keep their leases.
    private var trustedFrom = MonotonicTime.zero
    private var absences: [NodeID: Absence] = [:]

    init(nodeID: NodeID, lease: Interval) {
        self.nodeID = nodeID
        self.lease = lease
    }

    /// Notes which brokers have a lease.
    ///
    /// - Parameters:
    ///   - unfenced: the brokers that are expected to have one.
    ///   - now: when etcd has responded.
    /// - Returns: the brokers that this one has to fence now.
    mutating func update(
        alive: Set<NodeID>, unfenced: [NodeID: BrokerEpoch], now: MonotonicTime
    ) -> [NodeID: BrokerEpoch] {
        let silence = now - lastResponse
        if silence * 3 > lease { trustedFrom = now + lease }
        lastResponse = now
        absences = unfenced.reduce(into: [:]) { found, broker in
            let (id, epoch) = broker
            guard !alive.contains(id) else { return }
            let earlier = absences[id].flatMap { $0.epoch == epoch ? $0 : nil }
            found[id] = earlier ?? Absence(epoch: epoch, since: now)
        }
        guard now >= trustedFrom, unfenced[nodeID] != nil else { return [:] }
        let delay = LeaseExpiryMonitor.step * Int64(unfenced.keys.count { $0 < nodeID && alive.contains($0) })
        return absences.filter { $0.key != nodeID && now - $0.value.since >= delay }.mapValues(\.epoch)
    }
}
