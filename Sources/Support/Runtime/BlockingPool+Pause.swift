import Glibc

extension BlockingPool {
    /// Puts the thread of a job to sleep, to throttle the job. Not for use on an event loop.
    public static func pause(_ interval: Interval) {
        guard interval > .zero else { return }
        if let simulation = Simulation.onThisThread {
            return simulation.wait(until: simulation.now + interval) { false }
        }
        var time = timespec(
            tv_sec: Int(interval.nanoseconds / 1_000_000_000), tv_nsec: Int(interval.nanoseconds % 1_000_000_000))
        var rest = timespec()
        while nanosleep(&time, &rest) != 0, errno == EINTR { time = rest }
    }
}
