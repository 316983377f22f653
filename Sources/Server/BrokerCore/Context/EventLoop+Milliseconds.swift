import Runtime

extension EventLoop {
    /// The monotonic clock, in milliseconds.
    package var nowMs: Int64 { now.nanoseconds / 1_000_000 }
}
