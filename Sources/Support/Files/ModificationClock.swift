import Glibc
import Synchronization

/// Keeps the modification times of files from following a system clock that was set back. Otherwise:
///
/// 1. The clock is a month behind while a segment gets records without timestamps.
/// 2. The clock is corrected, and the broker restarts. It takes the age of these records from their file.
/// 3. Retention deletes them at once.
final class ModificationClock: Sendable {
    /// In seconds. The kernel's coarse clock is always a little behind.
    private static let tolerance = 1

    /// In seconds since 1970.
    private let earliest = Atomic<Int>(0)

    func setEarliest(_ timestamp: Int64) { earliest.store(Int(timestamp / 1_000), ordering: .relaxed) }

    /// Call it after each change of a file. It makes no system call while the system's clock is right.
    func correctTime(of descriptor: Int32) {
        let seconds = earliest.load(ordering: .relaxed)
        guard time(nil) + Self.tolerance < seconds else { return }
        let corrected = timespec(tv_sec: seconds, tv_nsec: 0)
        // Only a file's owner may set its times. That is no reason to fail a write that has succeeded.
        _ = futimens(descriptor, [corrected, corrected])
    }
}
