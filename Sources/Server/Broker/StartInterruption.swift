import Synchronization

/// Ends the start of a broker, which may wait for etcd for as long as that is unreachable.
public final class StartInterruption: Sendable {
    /// The current stage of the start.
    enum Stage {
        /// Nothing is open that has to be closed.
        case readingMetadata
        /// This cannot be interrupted.
        case openingLogs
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

    /// - Parameter end: may be called several times.
    func begin(_ end: @escaping @Sendable () -> Void) {
        let isInterrupted = state.withLock { state in
            state.end = end
            return state.isInterrupted
        }
        if isInterrupted { end() }
    }

    /// - Returns: whether the start goes on.
    @discardableResult func enter(_ stage: Stage) -> Bool {
        let end = state.withLock { state -> (@Sendable () -> Void)? in
            // A start that was interrupted before stays in its stage, as the broker is being ended.
            if !state.isInterrupted || state.stage == .openingLogs { state.stage = stage }
            return state.isInterrupted ? state.end ?? {} : nil
        }
        guard let end else { return true }
        end()
        return false
    }
}
