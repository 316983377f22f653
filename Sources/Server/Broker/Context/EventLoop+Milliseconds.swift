import Runtime

extension EventLoop {
    /// The monotonic clock, in milliseconds.
    var nowMs: Int64 { now.nanoseconds / 1_000_000 }
}
