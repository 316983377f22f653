import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// Delays Metadata responses while another broker may just have died.
///
/// A client requests metadata as soon as its connection to a leader closes. If the response still named the dead
/// broker, the client would back off: librdkafka for a second. So the request waits while a broker is *in doubt*,
/// because its connections to this one have just closed too. That may be noticed just after the request arrives, so a
/// request on a connection that is not new always waits briefly.
///
/// A broker that was fenced is still among the brokers for some seconds, though it leads nothing. librdkafka ends its
/// part for a broker that is missing, and can lose for a second the partitions that it is about to move from there to
/// their new leader.
package final class LostBrokers {
    /// How long a request waits at most while a broker is in doubt. An election takes some hundredths of a second.
    private static let maximumDelay = Interval.milliseconds(500)
    private static let briefDelay = Interval.milliseconds(10)
    private static let fencedRetention = Interval.seconds(3)

    private let loop: EventLoop
    private var inDoubt: Set<NodeID> = []
    private var waiting: [() -> Void] = []
    private var hasOtherBrokers = false
    /// Brokers that were fenced a moment ago.
    private(set) var fenced: Set<NodeID> = []

    init(_ loop: EventLoop) { self.loop = loop }

    /// Sets the brokers that are in doubt. With none, the delayed requests are served.
    package func doubt(_ brokers: Set<NodeID>) {
        inDoubt = brokers
        if brokers.isEmpty {
            resumeWaitingRequests()
            return
        }
        loop.schedule(after: LostBrokers.maximumDelay) { [weak self] in
            if self?.inDoubt == brokers { self?.doubt([]) }
        }
    }

    private func resumeWaitingRequests() {
        let resumers = waiting
        waiting = []
        for resume in resumers { resume() }
    }

    /// Remembers for some seconds which brokers a change of the metadata has fenced.
    func update(from old: ClusterImage, to new: ClusterImage, changed: Set<NodeID>) {
        guard !changed.isEmpty else { return }
        hasOtherBrokers = new.brokers.values.count { !$0.isFenced } > 1
        for id in changed {
            if new.brokers[id]?.isFenced == false {
                fenced.remove(id)
                continue
            }
            guard old.brokers[id]?.isFenced == false else { continue }
            fenced.insert(id)
            loop.schedule(after: LostBrokers.fencedRetention) { [weak self] in self?.fenced.remove(id) }
        }
    }

    /// Whether the request is for the partitions' leaders, and there are other brokers that could have died.
    func mayDelay(_ head: RequestHead) -> Bool {
        hasOtherBrokers && (head.apiKey == ApiKey.metadata.rawValue || head.apiKey == ApiKey.findCoordinator.rawValue)
    }

    /// Delays such a request if it has to wait, and returns whether it does.
    ///
    /// - Parameters:
    ///   - delayEnd: until when this request waits; nil before that is decided, and after its end.
    ///   - resume: runs when the request should be delivered again.
    func delayIfNeeded(
        _ head: RequestHead, until delayEnd: inout MonotonicTime?, isNewConnection: Bool, resume: @escaping () -> Void
    ) -> Bool {
        if !inDoubt.isEmpty {
            waiting.append(resume)
            return true
        }
        guard !isNewConnection, head.apiKey == ApiKey.metadata.rawValue else { return false }
        if let end = delayEnd {
            if loop.now < end { return true }
            delayEnd = nil
            return false
        }
        delayEnd = loop.now + LostBrokers.briefDelay
        loop.schedule(after: LostBrokers.briefDelay, resume)
        return true
    }
}
