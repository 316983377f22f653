import CMartletLinux
import Glibc
import Synchronization

/// Lets other threads wake an event loop. Each mailbox has a bit; the eventfd is written only if no bit was set, so a
/// burst costs one write. A simulation reads the bits, and has no eventfd.
final class EventLoopWaker: Sendable {
    static let stopBit: UInt64 = 1 << 63
    /// The bit of the mailbox with which the event loop was started.
    static let firstMailboxBit: UInt64 = 1 << 62
    /// Mailboxes from this number on share its bit.
    static let lastMailboxBit = 61

    /// Negative in a simulation.
    let descriptor: Int32
    /// In a simulation: the flag of the event loop's process.
    let activity: ActivityFlag?
    private let pending = Atomic<UInt64>(0)

    init() throws(SystemError) {
        activity = Simulation.onThisThread?.callerActivity
        if activity != nil {
            descriptor = -1
            return
        }
        descriptor = eventfd(0, Int32(EFD_NONBLOCK | EFD_CLOEXEC))
        guard descriptor >= 0 else { throw .last("eventfd") }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    var isSignalled: Bool { pending.load(ordering: .acquiring) != 0 }

    func signal(_ bits: UInt64) {
        let before = pending.bitwiseOr(bits, ordering: .acquiringAndReleasing).oldValue
        guard before == 0 else { return }
        if let activity { return activity.raise() }
        var one: UInt64 = 1
        _ = write(descriptor, &one, 8)
    }

    /// Returns and clears the bits. The eventfd is read first, so a bit that is set afterwards is either returned or
    /// writes the eventfd again.
    func drain() -> UInt64 {
        if descriptor >= 0 {
            var count: UInt64 = 0
            _ = read(descriptor, &count, 8)
        }
        return pending.exchange(0, ordering: .acquiringAndReleasing)
    }
}
