import Synchronization

/// Ends the start of a broker, which may wait for etcd for as long as that is unreachable.
public final class StartInterruption: Sendable {
    /// The current stage of the start.
    enum Stage {
        /// Nothing is open that has to be closed.
        case readingMetadata
        /// This cannot be interrupted.
        case openingLogs
        /// The logs are open, and the broker registers with its cluster.
        case joining
    }

    private struct State {
        var stage = Stage.readingMetadata
        var isInterrupted = false
        /// Ends the start; nil before it has begun and after its end.
        var end: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())

    public init() {}

    /// Ends the start as soon as it can be interrupted. Any thread may call this.
    public func interrupt() {
        let end = state.withLock { state -> (@Sendable () -> Void)? in
            state.isInterrupted = true
            return state.stage == .openingLogs ? nil : state.end
        }
        end?()
    }

    /// Sets the function that ends the start. It may be called several times, and at once.
    func begin(_ end: @escaping @Sendable () -> Void) {
        let isInterrupted = state.withLock { state in
            state.end = end
            return state.isInterrupted
        }
        if isInterrupted { end() }
    }

    /// Moves to the next stage, or ends the start if it was interrupted.
    ///
    /// - Returns: whether the start continues.
    @discardableResult func enter(_ stage: Stage) -> Bool {
        let current = state.withLock { state in
            // A start that was interrupted before stays in its stage, as the broker is being ended.
            if !state.isInterrupted || state.stage == .openingLogs { state.stage = stage }
            return state
        }
        guard current.isInterrupted else { return true }
        current.end?()
        return false
    }
}
