import CMartletSystem
import Glibc
import Synchronization

/// Memory that the process has freed, and that the kernel still counts as its own because the allocator keeps it.
public enum FreedMemory {
    /// The bytes that were resident, and those that the allocator had handed out, after the last release.
    private static let lastResident = Atomic<Int>(0)
    private static let lastAllocated = Atomic<Int>(0)

    /// Gives it back to the kernel if what is resident or what is allocated has changed by more than `slack` bytes since
    /// the last time. It may hold the allocator's locks for some milliseconds, and reads `/proc/self`: not for a thread
    /// that must not wait.
    public static func release(above slack: Int) {
        guard Simulation.onThisThread == nil else { return }
        // The difference of the two would mislead: buffers that were never touched are allocated, but not resident.
        let allocated = martlet_allocated_bytes()
        guard
            abs(residentAnonymousBytes - lastResident.load(ordering: .relaxed)) > slack
                || abs(allocated - lastAllocated.load(ordering: .relaxed)) > slack
        else { return }
        martlet_trim_allocator()
        lastResident.store(residentAnonymousBytes, ordering: .relaxed)
        lastAllocated.store(allocated, ordering: .relaxed)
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
