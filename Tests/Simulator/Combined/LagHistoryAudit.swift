import MartletAdminCore
import MartletModelSupport

/// Checks the lag history of one group at the end of each life.
struct LagHistoryAudit {
    /// The brokers' settings with which samples are taken in the middle of the faults.
    static let frequentSamples = ["martlet.lag.history.interval.ms": "2000"]
    private static let samplesInHistory: Int64 = 288

    private let group: String
    private let site: Site
    /// The lags that the coordinator has shown in earlier lives, by the time of their samples.
    private var shown: [Int64: Int64] = [:]

    init(of group: String, in site: Site) {
        self.group = group
        self.site = site
    }

    /// Checks that no sample has changed or gone, and that the newest has no lag.
    ///
    /// It is called without faults, when the group has finished all records.
    /// - Throws: `NotYet` until there is a sample without lag.
    mutating func check() throws {
        let timeline: LagTimeline? = try site.client.call { [group] links, done in
            links.client.admin.groups.lagTimeline(of: group, completion: done)
        }
        guard let timeline, let newest = timeline.samples.last, newest.lag == 0 else {
            throw NotYet("the newest sample of \(group) is \(String(describing: timeline?.samples.last))")
        }
        var lags: [Int64: Int64] = [:]
        for sample in timeline.samples { lags[sample.time] = sample.lag }
        let oldestTime = newest.time - (Self.samplesInHistory - 1) * timeline.interval
        for (time, lag) in shown where time >= oldestTime && lags[time] != lag {
            let present = lags[time].map { "\($0)" } ?? "a gap"
            throw ModelFailure("lag history: \(group) had the lag \(lag) at \(time), and now has \(present)")
        }
        // The newest sample may not be committed yet.
        lags[newest.time] = nil
        shown = lags
    }
}
