import MartletClocks
import MartletOTLPMetrics

/// The newest values of one client instance, since its assignment has last changed.
package struct StoredInstance: Sendable {
    package struct Series: Sendable {
        package let isSum: Bool
        /// A gauge's last value, or a sum's total.
        package let value: Double
        /// The value in the first push, which for a sum covers an unknown time. 0 if the series came later.
        fileprivate let firstValue: Double

        /// A gauge's last value, or what a sum has gained since the first push.
        var observedValue: Double { isSum ? value - firstValue : value }
    }

    /// The memory for the series of one instance.
    static let maximumBytes = 1 << 20
    private static let overheadBytes = 2_048
    /// For how long the last values stay after the client has stopped pushing.
    private static let retention = Interval.seconds(15 * 60)

    package let client: ClientInstance
    let subscriptionID: Int32
    private let intervalMs: Int64
    /// When it has pushed first, under any assignment.
    let firstReportedAt: MonotonicTime
    /// When it has pushed last.
    package private(set) var reportedAt = MonotonicTime.zero
    /// Why the last push was refused; nil if it was not.
    package private(set) var refusal: PushRefusal?
    package private(set) var series: [SeriesKey: Series] = [:]
    private var seriesBytes = 0
    private var hasValues = false

    init(client: ClientInstance, assignment: Assignment, firstReportedAt: MonotonicTime) {
        self.client = client
        self.firstReportedAt = firstReportedAt
        subscriptionID = assignment.id
        intervalMs = assignment.intervalMs
    }

    /// An estimate of the memory that the instance takes.
    var bytes: Int { Self.overheadBytes + seriesBytes }

    /// Whether the client still pushes: it has missed at most two pushes.
    package func isCurrent(now: MonotonicTime) -> Bool { now - reportedAt <= .milliseconds(3 * intervalMs) }

    func isExpired(now: MonotonicTime) -> Bool { !isCurrent(now: now) && now - reportedAt > Self.retention }

    mutating func record(_ push: Result<PushedMetrics, PushRefusal>, now: MonotonicTime) {
        reportedAt = now
        switch push {
        case .success(let metrics): merge(metrics)
        case .failure(let refusal): self.refusal = refusal
        }
    }

    /// Replaces the gauges, and adds to the sums.
    ///
    /// franz-go leaves out every value that is 0. So a gauge that is missing must not keep its old value, and a sum that
    /// is missing must keep its total.
    private mutating func merge(_ metrics: PushedMetrics) {
        let missingSums = series.filter { $0.value.isSum && metrics.points[$0.key] == nil }
        var merged: [SeriesKey: Series] = [:]
        for (key, point) in metrics.points {
            let previous = series[key]
            let value = point.kind == .deltaSum ? (previous?.value ?? 0) + point.value : point.value
            let firstValue = previous?.firstValue ?? (hasValues ? 0 : value)
            merged[key] = Series(isSum: point.kind != .gauge, value: value, firstValue: firstValue)
        }
        series = merged
        seriesBytes = metrics.bytes
        hasValues = true
        refusal = nil

        let missingBytes = missingSums.keys.reduce(0) { $0 + $1.bytes }
        guard seriesBytes + missingBytes <= Self.maximumBytes else {
            refusal = .tooLarge("its labels keep changing, so its earlier series were dropped")
            return
        }
        series.merge(missingSums) { pushed, _ in pushed }
        seriesBytes += missingBytes
    }
}
