import Bytes
import KafkaProtocol
import Metadata
import Runtime

/// Delays Metadata responses while another broker may just have died.
///
/// A client requests metadata as soon as its connection to a leader closes. If the response still named the dead
/// broker, the client would back off: librdkafka for a second. So the request waits while a broker is *in doubt*,
/// because its connections to this one have just closed too. That may be noticed just after the request arrives, so a
/// request on a connection that is not new always waits briefly.
///
/// A broker that was fenced is still among the brokers for some seconds, though it leads nothing. librdkafka ends its part for a
/// broker that is missing, and can lose for a second the partitions that it is about to move from there to their new leader.
package final class LostBrokers {
    /// How long a request waits at most while a broker is in doubt. An election takes some hundredths of a second.
    private static let maximumDelay = Interval.milliseconds(500)
    private static let pause = Interval.milliseconds(10)
    private static let remembrance = Interval.seconds(3)

    private let loop: EventLoop
    private var inDoubt: Set<NodeID> = []
    private var waiting: [() -> Void] = []
    private var hasOthers = false
    /// Brokers that were fenced a moment ago.
    private(set) var fenced: Set<NodeID> = []

    init(_ loop: EventLoop) { self.loop = loop }

    package func doubt(_ brokers: Set<NodeID>) {
        inDoubt = brokers
        if brokers.isEmpty { return settle() }
        loop.schedule(after: LostBrokers.maximumDelay) { [weak self] in
            if self?.inDoubt == brokers { self?.doubt([]) }
        }
    }

    private func settle() {
        let settled = waiting
        waiting = []
        for then in settled { then() }
    }

    func update(from old: ClusterImage, to new: ClusterImage, changed: Set<NodeID>) {
        guard !changed.isEmpty else { return }
        hasOthers = new.brokers.values.count { !$0.isFenced } > 1
        for id in changed {
            guard new.brokers[id]?.isFenced ?? true else {
                fenced.remove(id)
                continue
            }
            guard old.brokers[id]?.isFenced == false else { continue }
            fenced.insert(id)
            loop.schedule(after: LostBrokers.remembrance) { [weak self] in self?.fenced.remove(id) }
        }
    }

    /// Whether the request is for the partitions' leaders, and there are other brokers that could have died.
    func concern(_ head: RequestHead) -> Bool {
        hasOthers && (head.apiKey == ApiKey.metadata.rawValue || head.apiKey == ApiKey.findCoordinator.rawValue)
    }

    /// Whether such a request has to wait.
    ///
    /// - Parameters:
    ///   - pause: until when this request waits; nil before that is decided, and after its end.
    ///   - resume: runs when the request should be judged again.
    func delay(
        _ head: RequestHead, _ pause: inout MonotonicTime?, mayPause: Bool, resume: @escaping () -> Void
    ) -> Bool {
        if !inDoubt.isEmpty {
            waiting.append(resume)
            return true
        }
        guard mayPause, head.apiKey == ApiKey.metadata.rawValue else { return false }
        if let end = pause {
            if loop.now < end { return true }
            pause = nil
            return false
        }
        pause = loop.now + LostBrokers.pause
        loop.schedule(after: LostBrokers.pause, resume)
        return true
    }
}
