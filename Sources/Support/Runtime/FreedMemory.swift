import CMartletLinux
import Glibc
import Synchronization

/// Memory that the process has freed, and that the kernel still counts as its own because the allocator keeps it.
public enum FreedMemory {
    /// How often a server gives it back.
    public static let releaseInterval = Interval.seconds(5)
    /// The bytes of it that a server keeps, because allocating them again would cost more.
    public static let slack = 4 << 20

    /// The bytes that were resident, and those that the allocator had handed out, after the last release.
    private static let lastResident = Atomic<Int>(0)
    private static let lastAllocated = Atomic<Int>(0)
    /// The allocated bytes are not counted again before this time, in nanoseconds of the monotonic clock.
    private static let nextCount = Atomic<Int64>(0)

    /// Gives it back to the kernel if what is resident or what is allocated has changed by more than `slack` bytes since
    /// the last time, and by more than a sixteenth. It may hold the allocator's locks for some milliseconds, and reads
    /// `/proc/self`: not for a thread that must not wait.
    public static func release(above slack: Int) {
        guard Simulation.onThisThread == nil else { return }
        let residentBefore = lastResident.load(ordering: .relaxed)
        let smallestChange = max(slack, residentBefore / 16)
        // The difference of the two would mislead: buffers that were never touched are allocated, but not resident.
        let hasResidentChanged = abs(residentAnonymousBytes - residentBefore) > smallestChange
        guard hasResidentChanged || hasAllocatedChanged(by: smallestChange) else { return }
        martlet_trim_allocator()
        lastResident.store(residentAnonymousBytes, ordering: .relaxed)
        lastAllocated.store(martlet_allocated_bytes(), ordering: .relaxed)
    }

    /// To count the allocated bytes, the allocator goes through all free blocks while it holds its locks. With 30,000 partitions
    /// that stops a shard for 20 ms. So a count is followed by a pause that is 2,000 times as long.
    private static func hasAllocatedChanged(by bytes: Int) -> Bool {
        let now = MonotonicTime.current().nanoseconds
        guard now >= nextCount.load(ordering: .relaxed) else { return false }
        let start = threadNanoseconds
        let allocated = martlet_allocated_bytes()
        nextCount.store(now + 2_000 * (threadNanoseconds - start), ordering: .relaxed)
        return abs(allocated - lastAllocated.load(ordering: .relaxed)) > bytes
    }

    /// The processor time of the calling thread.
    private static var threadNanoseconds: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    /// Whether more than `slack` bytes have become resident since the last release. It reads `/proc/self`, but takes no lock of the
    /// allocator.
    public static func hasGrown(by slack: Int) -> Bool {
        Simulation.onThisThread == nil && residentAnonymousBytes - lastResident.load(ordering: .relaxed) > slack
    }

    /// Gives back what is free at the end of the calling thread's own heap, where it is more than `slack` bytes; that end
    /// is what ``release(above:)`` does not reach. It takes the time of unmapping it, a millisecond for 64 MiB or so.
    public static func releaseEndOfOwnHeap(above slack: Int) {
        guard Simulation.onThisThread == nil else { return }
        martlet_trim_own_heap(Int32(clamping: slack))
    }

    /// The resident memory that is not backed by a file; 0 if it cannot be read.
    private static var residentAnonymousBytes: Int {
        let pages = ProcessStatistics.text(of: "/proc/self/statm").split(separator: " ").map { Int($0) ?? 0 }
        guard pages.count > 2 else { return 0 }
        return (pages[1] - pages[2]) * Int(sysconf(Int32(_SC_PAGESIZE)))
    }
}
