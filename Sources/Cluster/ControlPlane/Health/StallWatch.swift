import MartletBrokerCore
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Ends the broker's connections while one of its shards is blocked and other brokers have taken over its partitions.
///
/// A blocked shard can neither refuse a request nor close a connection, and requests on the other shards wait for it too. So
/// its clients would learn of the new leaders only after their own time-outs, which are 30 to 60 seconds.
///
/// New connections are accepted and closed at once. If they were refused, the other brokers would take this process for dead.
final class StallWatch {
    private static let interval = Interval.milliseconds(100)
    private static let longestTick = Interval.seconds(1)

    private let context: BrokerContext
    private let loop: EventLoop
    private let shards: [ShardContacts]
    private let log = Logger(label: "cluster")
    /// Whether the metadata has this broker as demoted or fenced.
    private var isReplaced = false
    private var hasTimer = false
    private var wasStalled = false
    private var isClosed = false

    init(context: BrokerContext, loop: EventLoop, shards: [ShardContacts]) {
        self.context = context
        self.loop = loop
        self.shards = shards
    }

    /// To be called with each change of the metadata. A broker that is neither demoted nor fenced is not watched.
    func update(_ image: ClusterImage) {
        let broker = image.brokers[context.nodeID]
        isReplaced = broker?.demotion != nil || broker?.isFenced == true
        if isReplaced, !hasTimer { look() }
    }

    private func look() {
        let stall = context.status.health.shardStall(at: loop.now)
        let isStalled = stall >= StallWatch.longestTick
        // After a pause of the whole process a tick looks stalled once. The ticks of a start may be long.
        let mustClose = isStalled && wasStalled && isReplaced && context.status.phase == .running
        if mustClose, !isClosed { close(after: stall) }
        if isClosed, !isStalled { reopen() }
        context.gate.refuseWaiting()
        hasTimer = isReplaced || isClosed
        wasStalled = isStalled && hasTimer
        if hasTimer { loop.schedule(after: StallWatch.interval) { [weak self] in self?.look() } }
    }

    private func close(after stall: Interval) {
        isClosed = true
        context.gate.close()
        log.warning(
            "a shard is blocked, and other brokers have taken over: this broker closes its connections until the shard goes on",
            metadata: ["seconds": .seconds(stall)])
    }

    private func reopen() {
        isClosed = false
        context.gate.reopen(after: shards)
        log.info("no shard is blocked any more: this broker takes connections again")
    }
}
