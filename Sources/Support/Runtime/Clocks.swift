import CMartletLinux
import Glibc

extension Interval {
    /// The CPU time that the calling thread has used. This is a system call. In a simulation it is always zero.
    public static func threadCPUTime() -> Interval {
        martlet_simulation() == nil ? Interval(nanoseconds: martlet_clock_ns(CLOCK_THREAD_CPUTIME_ID)) : .zero
    }
}

extension MonotonicTime {
    /// Reads the kernel's clock. On an event loop use `EventLoop.now`, which is read once a tick.
    public static func current() -> MonotonicTime { MonotonicTime(nanoseconds: martlet_monotonic_ns()) }
}

extension WallTime {
    /// Reads the kernel's clock. On an event loop use `EventLoop.wallTime`, which is read once a tick.
    public static func current() -> WallTime { WallTime(timestamp: martlet_wall_ns() / 1_000_000) }
}
