import MartletBytes
import MartletQuotas
import MartletRuntime

/// The quotas that apply to one client id on one connection, looked up again only when the quotas change.
final class ClientLimits {
    let clientID: Name
    /// The `ShardQuotas.version` at which they were looked up.
    let version: UInt64
    let produce: ClientQuota?
    let fetch: ClientQuota?
    let request: ClientQuota?

    init(_ clientID: Name, user: Name, table: QuotaTable, version: UInt64) {
        func quota(_ kind: QuotaKind) -> ClientQuota? {
            table.quota(kind, user: user, clientID: clientID)
        }
        self.clientID = clientID
        self.version = version
        produce = quota(.produce)
        fetch = quota(.fetch)
        request = quota(.request)
    }

    var areNone: Bool { produce == nil && fetch == nil && request == nil }
}

/// Measures what one request of a client with quotas uses: its bytes, and the time in which the shard works on it. The
/// time of the disk work at the end of a tick, which many requests share, and that of other shards is not counted.
/// `BatchWorkers` counts the time of its threads.
struct RequestMeter {
    let limits: ClientLimits
    /// The whole request, with its header.
    let requestBytes: Int
    private var spent = Interval.zero
    private var runningSince: MonotonicTime?

    /// Begins to measure the time.
    init(_ limits: ClientLimits, requestBytes: Int) {
        self.limits = limits
        self.requestBytes = requestBytes
        resumeTiming()
    }

    /// Resumes the measuring, as the shard works on the request again. Without a quota of time the clock is not read.
    mutating func resumeTiming() {
        if limits.request != nil, runningSince == nil { runningSince = .current() }
    }

    /// Suspends the measuring, as the request waits for something, or is done.
    mutating func pauseTiming() {
        guard let start = runningSince else { return }
        spent = spent + (.current() - start)
        runningSince = nil
    }

    var percentSeconds: Double { spent.percentSeconds }
}

extension Interval {
    /// The time in the unit of request quotas: a second of work on one thread is 100.
    var percentSeconds: Double { Double(nanoseconds) * 100 / 1e9 }
}

/// The longest of the pauses that several quotas demand, and the quota that demands it.
package struct Throttle: Sendable {
    private(set) var key: QuotaKey?
    private(set) var ms: Int64 = 0

    package init() {}

    /// Takes the pause that a quota demands, if it is the longest so far.
    package mutating func consider(_ key: QuotaKey, ms: Int64) {
        guard ms > self.ms else { return }
        self.key = key
        self.ms = ms
    }
}
