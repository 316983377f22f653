import Synchronization

/// Combines the success or failure of several threads. The thread that reports last runs the completion.
public final class JointOutcome: Sendable {
    private struct State {
        var missing: Int
        var isGood = true
    }

    private let state: Mutex<State>
    private let completion: @Sendable (Bool) -> Void

    /// - Parameters:
    ///   - count: how many reports there will be, at least one.
    ///   - completion: gets whether all of them are true.
    public init(of count: Int, completion: @escaping @Sendable (Bool) -> Void) {
        precondition(count > 0, "without a response nothing goes on")
        state = Mutex(State(missing: count))
        self.completion = completion
    }

    public func put(_ isGood: Bool) {
        let outcome = state.withLock { (state) -> Bool? in
            precondition(state.missing > 0, "each thread responds once")
            state.missing -= 1
            state.isGood = state.isGood && isGood
            return state.missing == 0 ? state.isGood : nil
        }
        if let outcome { completion(outcome) }
    }
}
