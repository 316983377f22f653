import CMartletSystem
import Glibc
import Synchronization

/// What other threads wake an event loop with. A bit stands for each mailbox; the eventfd is written only when no bit was set,
/// so a burst costs one write. A simulation looks at the bits, and has no eventfd.
final class EventLoopWaker: Sendable {
    static let stopBit: UInt64 = 1 << 63
    /// That of the mailbox with which the event loop was started.
    static let firstMailboxBit: UInt64 = 1 << 62
    /// Mailboxes from this number on share its bit.
    static let lastMailboxBit = 61

    /// Negative in a simulation.
    let descriptor: Int32
    /// In a simulation: that of the event loop's process.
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

    /// The bits set since the last call. The eventfd is emptied first: a bit set after that either is in the response or
    /// writes the eventfd again.
    func take() -> UInt64 {
        if descriptor >= 0 {
            var count: UInt64 = 0
            _ = read(descriptor, &count, 8)
        }
        return pending.exchange(0, ordering: .acquiringAndReleasing)
    }
}
