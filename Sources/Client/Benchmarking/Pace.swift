import MartletPlainText
import MartletRuntime

/// The times at which records are to be sent: the first at `start`, the others at equal intervals after it. They do not
/// depend on the responses to earlier records.
struct Pace: Sendable {
    let start: MonotonicTime
    /// Records per second.
    let rate: Double

    func time(of index: Int) -> MonotonicTime {
        start + .nanoseconds(Int64(clampingRounded: Double(index) * 1e9 / rate))
    }
}
