import Glibc
import MartletNetworking
import Synchronization

/// Carries messages from any thread to an event loop, in order.
package final class LoopInbox<Message: Sendable>: Sendable {
    private struct State {
        var messages: [Message] = []
        var isClosed = false
    }

    /// The end of a pipe that is readable while messages wait.
    let readable: Int32
    private let writable: Int32
    private let state = Mutex(State())

    /// - Throws: if the process has no descriptors left.
    package init() throws(SystemError) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw .last("create a pipe") }
        for end in ends { makeNonBlocking(end) }
        readable = ends[0]
        writable = ends[1]
    }

    deinit {
        Glibc.close(readable)
        Glibc.close(writable)
    }

    /// Adds a message. If the loop has ended, the message is dropped.
    package func post(_ message: Message) {
        let isFirst = state.withLock { state in
            guard !state.isClosed else { return false }
            state.messages.append(message)
            return state.messages.count == 1
        }
        guard isFirst else { return }
        var signal: UInt8 = 0
        _ = write(writable, &signal, 1)
    }

    /// The pipe is emptied first. In the other order, the signal of a message that arrives in between would be lost.
    func takeAll() -> [Message] {
        var signals = UInt64(0)
        _ = read(readable, &signals, MemoryLayout.size(ofValue: signals))
        return state.withLock { exchange(&$0.messages, with: []) }
    }

    /// Drops the waiting messages, and all later ones.
    func close() {
        // Releasing a message may post another one, so it must not happen under the lock.
        let dropped = state.withLock { state in
            state.isClosed = true
            return exchange(&state.messages, with: [])
        }
        extendLifetime(dropped)
    }
}

/// Also keeps the descriptor from child processes.
func makeNonBlocking(_ descriptor: Int32) {
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
}
