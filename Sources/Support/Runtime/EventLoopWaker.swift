import Synchronization

/// Lets other threads tell an event loop that it has work. Each mailbox has a bit.
@usableFromInline
final class EventLoopWaker: Sendable {
    static let stopBit: UInt64 = 1 << 63
    /// The bit of the mailbox with which the event loop was started.
    static let firstMailboxBit: UInt64 = 1 << 62
    /// Mailboxes from this number on share its bit.
    static let lastMailboxBit = 61

    /// In a simulation: the flag of the event loop's process.
    let activity: ActivityFlag?
    /// The threads that may run the event loop. There are none in a simulation.
    private let threads: [ThreadWaker]
    private let threadIndex: Atomic<Int>
    private let pending = Atomic<UInt64>(0)

    init(_ member: EventLoopGroup.Member) {
        activity = Simulation.onThisThread?.callerActivity
        threads = member.group.wakers
        threadIndex = Atomic(member.index)
    }

    var isSignalled: Bool { pending.load(ordering: .sequentiallyConsistent) != 0 }

    func signal(_ bits: UInt64) { mark(bits)?.wake() }

    /// Sets bits, and returns the thread that has to be woken for them.
    func mark(_ bits: UInt64) -> ThreadWaker? {
        pending.bitwiseOr(bits, ordering: .sequentiallyConsistent)
        if let activity {
            activity.raise()
            return nil
        }
        return threads[threadIndex.load(ordering: .sequentiallyConsistent)]
    }

    /// Called by a thread that takes over the event loop, before it looks at the bits. A signal that has woken the former thread
    /// is thus not lost.
    func move(toThread index: Int) { threadIndex.store(index, ordering: .sequentiallyConsistent) }

    /// Returns and clears the bits.
    func drain() -> UInt64 { pending.exchange(0, ordering: .acquiringAndReleasing) }
}
