import MartletCollections
import MartletKafkaProtocol
import MartletMetrics
import MartletRuntime

/// When a request arrived, and when its handler ran.
struct RequestTimes: Equatable {
    /// The beginning of the tick in which the request was received completely.
    var arrived: MonotonicTime
    /// The beginning of the tick in which its handler ran. Later than `arrived` if earlier requests of the connection
    /// had to be completed first.
    var served: MonotonicTime
}

/// How long requests of one kind took.
struct RequestDurations: Sendable {
    /// From the request's arrival to its response.
    var total = LatencyHistogram()
    /// Waiting for earlier requests of the connection.
    var queue = LatencyHistogram()
    /// The whole tick in which the handler ran, with its disk work.
    var local = LatencyHistogram()
    /// Waiting after that tick: for a sync, for new records, or for another thread.
    var remote = LatencyHistogram()
    /// Pauses of clients that exceeded a quota. Requests without a pause are not counted.
    var throttle = LatencyHistogram()

    /// Counts requests whose handlers ran in a tick that took `local`.
    mutating func began(_ times: RequestTimes, count: Int64, local length: Interval) {
        queue.record(nanoseconds: (times.served - times.arrived).nanoseconds, count: count)
        local.record(nanoseconds: length.nanoseconds, count: count)
    }

    /// Counts requests that were completed in a tick that lasted from `beginning` to `now`.
    mutating func ended(_ times: RequestTimes, count: Int64, workedFrom beginning: MonotonicTime, to now: MonotonicTime)
    {
        total.record(nanoseconds: (now - times.arrived).nanoseconds, count: count)
        remote.record(nanoseconds: (beginning - times.served).nanoseconds, count: count)
    }

    mutating func merge(_ other: RequestDurations) {
        total.merge(other.total)
        queue.merge(other.queue)
        local.merge(other.local)
        remote.merge(other.remote)
        throttle.merge(other.throttle)
    }

    func since(_ earlier: RequestDurations) -> RequestDurations {
        RequestDurations(
            total: total.since(earlier.total), queue: queue.since(earlier.queue), local: local.since(earlier.local),
            remote: remote.since(earlier.remote), throttle: throttle.since(earlier.throttle))
    }

    /// Pauses after all responses. Requests without a pause count as 0.
    var throttleOfAll: LatencyHistogram {
        var all = throttle
        all.record(nanoseconds: 0, count: max(total.count - throttle.count, 0))
        return all
    }
}

/// The counts of one shard for one API.
struct ApiCounts: Sendable {
    /// Requests by version.
    var requests: [Int64] = []
    /// Errors by their code. The first element stands for code -1.
    var errors: [Int64] = []
    var durations = RequestDurations()

    mutating func merge(_ other: ApiCounts) {
        ApiCounts.add(other.requests, to: &requests)
        ApiCounts.add(other.errors, to: &errors)
        durations.merge(other.durations)
    }

    private static func add(_ other: [Int64], to counts: inout [Int64]) {
        while counts.count < other.count { counts.append(0) }
        for index in other.indices { counts[index] += other[index] }
    }

    static func add(_ count: Int64, at index: Int, to counts: inout [Int64]) {
        while counts.count <= index { counts.append(0) }
        counts[index] &+= count
    }
}

/// Counts the requests of one shard. The clock is read only once for each tick: responses are sent at the end of a
/// tick, so that is when a request ends. Successive requests with the same API and times, as most of a tick are, are
/// counted as one run, so that each costs only a comparison with the one before.
final class RequestMetrics {
    /// Successive requests with the same API, version and times.
    private struct Run {
        let key: ApiKey
        let version: Int16
        let times: RequestTimes
        var count: Int64 = 1
    }

    private struct ErrorRun {
        let key: ApiKey
        let error: ErrorCode
        var count: Int64 = 1
    }

    /// By `ApiKey.position`. Always changed in place, because a copy would also copy the histograms.
    private var apis = [ApiCounts](repeating: ApiCounts(), count: ApiVersionTable.all.count)
    private var beganRuns: [Run] = []
    private var completedRuns: [Run] = []
    private var errorRuns: [ErrorRun] = []

    /// Counts a request whose handler is about to run.
    func began(_ key: ApiKey, version: Int16, times: RequestTimes) {
        RequestMetrics.add(key, version: version, times: times, to: &beganRuns)
    }

    /// Undoes the last call of `began`, for a request that will begin again.
    func forgetLastBegun() {
        guard var run = beganRuns.popLast(), run.count > 1 else { return }
        run.count -= 1
        beganRuns.append(run)
    }

    /// Counts a request whose response was written.
    func completed(_ key: ApiKey, times: RequestTimes) {
        RequestMetrics.add(key, version: 0, times: times, to: &completedRuns)
    }

    private static func add(_ key: ApiKey, version: Int16, times: RequestTimes, to runs: inout [Run]) {
        let last = runs.count - 1
        if last >= 0, runs[last].key == key, runs[last].version == version, runs[last].times == times {
            runs[last].count &+= 1
        } else {
            runs.append(Run(key: key, version: version, times: times))
        }
    }

    /// Counts a pause that the client has to make after a request.
    func throttled(_ key: ApiKey, for pause: Interval) {
        apis[key.position].durations.throttle.record(nanoseconds: pause.nanoseconds)
    }

    /// Counts an error code in a response, for the whole request or for one partition.
    func count(_ error: ErrorCode, in key: ApiKey) {
        let last = errorRuns.count - 1
        if last >= 0, errorRuns[last].key == key, errorRuns[last].error == error {
            errorRuns[last].count &+= 1
        } else {
            errorRuns.append(ErrorRun(key: key, error: error))
        }
    }

    /// Adds the runs to the counts, when the work of the tick that began at `beginning` is done.
    func endOfTick(beginning: MonotonicTime) {
        guard !beganRuns.isEmpty || !completedRuns.isEmpty || !errorRuns.isEmpty else { return }
        let now = MonotonicTime.current()
        for run in beganRuns {
            let index = run.key.position
            ApiCounts.add(run.count, at: Int(run.version), to: &apis[index].requests)
            apis[index].durations.began(run.times, count: run.count, local: now - beginning)
        }
        beganRuns.clear()
        for run in completedRuns {
            apis[run.key.position].durations
                .ended(run.times, count: run.count, workedFrom: beginning, to: now)
        }
        completedRuns.clear()
        for run in errorRuns {
            ApiCounts.add(run.count, at: max(Int(run.error.rawValue) + 1, 0), to: &apis[run.key.position].errors)
        }
        errorRuns.clear()
    }

    /// The counts up to the end of the last tick.
    var counts: [ApiKey: ApiCounts] {
        var counts: [ApiKey: ApiCounts] = [:]
        for (row, api) in zip(ApiVersionTable.all, apis) where !api.requests.isEmpty || !api.errors.isEmpty {
            counts[row.key] = api
        }
        return counts
    }
}
