import MartletLogging
import MartletRuntime

extension LogValue {
    /// Seconds, with milliseconds after the point.
    package static func seconds(_ interval: Interval) -> LogValue { .double(Double(interval.milliseconds) / 1_000) }
}
