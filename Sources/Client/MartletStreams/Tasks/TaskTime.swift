import MartletClocks

/// The clock's reading while a task processes records.
struct TaskTime {
    /// How far a producer's clock may be ahead of the application's.
    private static let clockToleranceMs: Int64 = 10_000

    /// Timers of the wall clock fire by it.
    let wallTime: WallTime
    /// The latest event time that is not in the future, in milliseconds since 1970.
    let latestEventTime: Int64

    /// - Parameter present: only a `TestDriver` has one that differs from `wallTime`, since its clock starts in 1970.
    init(wallTime: WallTime, present: WallTime? = nil) {
        self.wallTime = wallTime
        latestEventTime = (present ?? wallTime).timestamp + Self.clockToleranceMs
    }

    func isInFuture(_ eventTime: Int64) -> Bool { eventTime > latestEventTime }

    /// Whether a record's time is not to be believed. Times that pass the clock in small steps are.
    func leapsIntoFuture(_ eventTime: Int64, from streamTime: Int64) -> Bool {
        isInFuture(eventTime) && eventTime > streamTime + Self.clockToleranceMs
    }
}
