import MartletBytes
import MartletMetadata
import MartletQuotas
import MartletRuntime

/// The quotas of clients as one shard knows them, and what the clients of the whole broker use of them.
package final class ShardQuotas {
    typealias Reports = [QuotaUsage<QuotaKey>.Report]

    /// The delay after which usage on this shard is reported to the others.
    private static let reportInterval = Interval.milliseconds(10)

    private let loop: EventLoop
    package private(set) var table = QuotaTable()
    /// False while no client has a quota; nothing is measured then.
    package private(set) var isEnabled = false
    /// Rises when the quotas change, so that `ClientLimits` are looked up again.
    private(set) var version: UInt64 = 0
    private var usage: QuotaUsage<QuotaKey>
    private var isReportDue = false
    private let peers: Peers<ShardQuotas>
    private let hasPeers: Bool

    init(loop: EventLoop, window: QuotaWindow, peers: Peers<ShardQuotas>, shardCount: Int) {
        self.loop = loop
        self.peers = peers
        hasPeers = shardCount > 1
        usage = QuotaUsage(window: window, reports: shardCount > 1)
    }

    func update(_ image: ClusterImage) {
        table = QuotaTable(image)
        isEnabled = table.limitsClients
        version += 1
    }

    func limits(of clientID: Name, user: Name) -> ClientLimits {
        ClientLimits(clientID, user: user, table: table, version: version)
    }

    // MARK: Counting

    private var now: MonotonicTime { loop.now }

    /// Counts what a client used. Returns the milliseconds for which it has to pause.
    package func record(_ amount: Double, of quota: ClientQuota) -> Int64 {
        let pauseMs = usage.record(amount, of: quota.key, limit: quota.limit, now: now)
        reportSoon()
        return pauseMs
    }

    /// Counts time in which the shard worked for the client; a second is 100. The pause is at most as long as one
    /// sample of the quota's window, as in Kafka.
    func record(percentSeconds: Double, of quota: ClientQuota) -> Int64 {
        min(record(percentSeconds, of: quota), usage.window.sampleMs)
    }

    /// Counts time in which another thread worked for a client.
    ///
    /// - Returns: the milliseconds until the client is within its quota of request time again.
    @discardableResult
    package func record(_ time: Interval, of user: Principal, clientID: String) -> Int64 {
        guard let quota = requestQuota(of: user, clientID: clientID) else { return 0 }
        return record(time.percentSeconds, of: quota)
    }

    package func requestQuota(of user: Principal, clientID: String) -> ClientQuota? {
        table.quota(.request, user: user.name, clientID: Name(clientID))
    }

    /// Counts a throttle time sent to a client.
    package func throttled(_ key: QuotaKey, ms: Int64) { usage.throttled(key, ms: ms, now: now) }

    /// The most bytes that one fetch may return. With more, the client would exceed its quota even after the longest
    /// pause.
    func largestFetch(_ quota: ClientQuota) -> Int {
        Int(clamping: Int64(clamped: usage.window.largestUse(quota.limit)))
    }

    /// Forgets quotas of which nothing has been used for long.
    func expire() { usage.expire(now: now) }

    func measures() -> [QuotaUsage<QuotaKey>.Measure] { usage.measures(now: now) }

    // MARK: Other shards

    private func reportSoon() {
        guard hasPeers, !isReportDue else { return }
        isReportDue = true
        loop.schedule(after: ShardQuotas.reportInterval) { [weak self] in self?.report() }
    }

    private func report() {
        isReportDue = false
        let reports = usage.takeReports()
        if !reports.isEmpty { peers.sendToOthers { $0.add(reports) } }
    }

    /// Counts what clients of another shard used.
    func add(_ reports: Reports) { usage.add(reports, now: now) }
}

extension Int64 {
    fileprivate init(clamped value: Double) {
        self = value < Double(Int64.max) ? Int64(Swift.max(value, 0)) : .max
    }
}
