import MartletBrokerCore
import MartletBrokerHealth
import MartletBytes
import MartletConfiguration
import MartletEtcdStore
import MartletKafkaConnections
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Compares the clock of a starting broker with those of the running ones, before any log is opened. A clock that is far ahead
/// would expire records early. One that is far behind would write timestamps that look old to the others.
///
/// The start fails only if at least two brokers tell their time, and all of these agree. So neither an unreachable broker nor
/// one wrong clock can keep another broker out. Nor can clocks that have jumped, since their brokers tell no time.
struct ClockCheck {
    /// By how much this broker's clock may differ from the others.
    private static let tolerance = Interval.seconds(15 * 60)
    /// Clocks agree if they differ by at most this.
    private static let maximumSpread = Interval.seconds(60)
    private static let minimumReadings = 2
    private static let timeout = Interval.seconds(3)
    private static let pollInterval = Interval.milliseconds(20)

    let context: BrokerContext
    let loop: EventLoop
    let jobs: PoolJobs

    /// Also sets the reference clock, so that a smaller error expires nothing early either.
    ///
    /// - Parameter completion: gets an error if the broker must not start.
    func run(in image: ClusterImage, completion: @escaping (StartupError?) -> Void) {
        let others = image.brokers.values.filter { $0.isActive && $0.id != context.nodeID }
        guard others.count >= Self.minimumReadings else { return doubtOwnClock(in: image) { completion(nil) } }
        let securer = LinkSecurer(context.interBroker.links, on: loop, pool: context.loginPool)
        var links: [NodeID: PeerLink] = [:]
        links.connect(to: others, listener: context.configuration.interBrokerListener) { peer in
            PeerLink(
                to: peer, from: context.nodeID, in: context.identity, on: loop, securer, judged: { _ in }, doubted: {})
        }
        readClocks(over: Array(links.values), until: loop.now + Self.timeout) { readings in
            context.status.health.referenceClock.update(with: readings, at: loop.now)
            guard readings.count >= Self.minimumReadings else { return doubtOwnClock(in: image) { completion(nil) } }
            completion(refusal(given: readings))
        }
    }

    /// Lets only the time of the last run count for expiry, until other brokers respond. The copies of the metadata have that time.
    private func doubtOwnClock(in image: ClusterImage, completion: @escaping () -> Void) {
        guard image.brokers.keys.contains(where: { $0 != context.nodeID }) else { return completion() }
        let files = context.directories.map { MetadataCopyFile(in: $0.path, context.partitions.fileSystem) }
        jobs.run({ files.compactMap { try? $0.read()?.time }.max() }) { (timestamp: Int64?) in
            if let timestamp {
                context.status.health.referenceClock.doubtTime(after: WallTime(timestamp: timestamp), at: loop.now)
            }
            completion()
        }
    }

    /// Collects the times of the brokers that respond before the deadline, and closes the links.
    private func readClocks(
        over links: [PeerLink], until deadline: MonotonicTime, completion: @escaping ([WallTime]) -> Void
    ) {
        let awaited = links.filter { $0.view == nil && !$0.isRefusing }
        if awaited.isEmpty || loop.now >= deadline {
            for link in links { link.close() }
            return completion(links.compactMap { $0.view?.health?.time })
        }
        for link in awaited { link.poll() }
        loop.schedule(after: Self.pollInterval) { readClocks(over: links, until: deadline, completion: completion) }
    }

    private func refusal(given readings: [WallTime]) -> StartupError? {
        guard readings.count >= Self.minimumReadings, let earliest = readings.min(), let latest = readings.max(),
            latest - earliest <= Self.maximumSpread
        else { return nil }
        let own = loop.systemTime
        let difference = max(own, latest) - min(own, latest)
        guard difference > Self.tolerance else { return nil }
        let minutes = difference.milliseconds / 60_000
        let direction = own > latest ? "ahead of" : "behind"
        return StartupError(
            .environment,
            "this machine's clock is \(minutes) minutes \(direction) those of \(readings.count) running brokers, so "
                + "records could expire early: synchronize the clocks, and start this broker again")
    }
}
