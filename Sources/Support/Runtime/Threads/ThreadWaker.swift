import CMartletLinux
import Glibc
import Synchronization

/// Wakes a thread that waits for the events of its event loops. That takes a system call only if the thread sleeps.
///
/// The thread first announces its sleep, and then looks for work once more. Whoever has work for it first publishes that, and
/// then calls `wake`. Both sides use sequentially consistent atomics, so at least one of them sees what the other did.
@usableFromInline
final class ThreadWaker: Sendable {
    /// An eventfd. An event loop waits for it edge-triggered, and so need not read it.
    let descriptor: Int32
    private let arrivalFlag = Atomic(false)
    private let isAwake = Atomic(true)

    init() throws(SystemError) {
        descriptor = eventfd(0, Int32(EFD_NONBLOCK | EFD_CLOEXEC))
        guard descriptor >= 0 else { throw .last("eventfd") }
    }

    deinit { close(descriptor) }

    var isSleeping: Bool { !isAwake.load(ordering: .sequentiallyConsistent) }

    /// Whether event loops wait in the group for this thread to take them.
    var hasArrivals: Bool { arrivalFlag.load(ordering: .sequentiallyConsistent) }

    func setHasArrivals(_ hasArrivals: Bool) { arrivalFlag.store(hasArrivals, ordering: .sequentiallyConsistent) }

    func wake() {
        guard isSleeping else { return }
        let wasAwake = isAwake.exchange(true, ordering: .sequentiallyConsistent)
        guard !wasAwake else { return }
        var one: UInt64 = 1
        _ = write(descriptor, &one, 8)
    }

    func announceSleep() { isAwake.store(false, ordering: .sequentiallyConsistent) }

    func endSleep() { isAwake.store(true, ordering: .relaxed) }

    /// Sleeps until `wake` or the timeout, for a thread that has no event loop to wait in. It may return earlier.
    func sleep(atMost timeout: Interval) {
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        _ = poll(&entry, 1, Int32(clamping: timeout.milliseconds))
        var count: UInt64 = 0
        _ = read(descriptor, &count, 8)
    }
}
