import MartletClocks

/// Judges from its connection to another broker whether that broker's process has ended.
///
/// When a process ends, its machine closes the connection and refuses new ones at once. Any other failure may be the
/// network's, and says nothing. If there was no connection before, a refusal only supports what another broker has found: the
/// address may be wrong.
struct PeerHealth {
    enum Event {
        case opened
        case closed
        /// The connection was refused: the machine is up, but nothing listens.
        case refused
        /// There is no connection, for another reason.
        case failed
    }

    enum Judgement: Equatable {
        /// The process has probably ended.
        case suspicious
        /// Connections are refused, but there was none before.
        case unreachable
        /// The broker can be reached again.
        case cleared
    }

    struct Reaction: Equatable {
        /// After what time to connect again; nil while there is a connection.
        var connectAfter: Interval?
        /// nil if nothing new is known.
        var judgement: Judgement?
    }

    private enum State {
        /// There was no connection to this incarnation of the broker yet, or the network has failed since the last one.
        case unknown
        case connected
        /// The connection has closed; the next attempt shows why.
        case lost
        case suspected
        case unreachable
    }

    static let shortestWait = Interval.milliseconds(100)
    static let longestWait = Interval.seconds(1)

    private var state = State.unknown
    /// Whether the process may have ended a moment ago.
    var isInDoubt: Bool { state == .lost || state == .suspected || state == .unreachable }
    /// Whether the last attempt to connect was refused.
    var isRefusing: Bool { state == .suspected || state == .unreachable }
    private var backoff = Backoff(initial: PeerHealth.shortestWait, maximum: PeerHealth.longestWait)

    mutating func handle(_ event: Event) -> Reaction {
        let before = state
        switch event {
        case .opened:
            state = .connected
            backoff.reset()
            return Reaction(judgement: before == .suspected ? .cleared : nil)
        case .closed:
            state = .lost
            return Reaction(connectAfter: .zero)
        case .refused where before == .lost || before == .suspected:
            state = .suspected
            return Reaction(connectAfter: backoff.next(), judgement: .suspicious)
        case .refused:
            state = .unreachable
            return Reaction(connectAfter: backoff.next(), judgement: .unreachable)
        case .failed:
            state = .unknown
            return Reaction(connectAfter: backoff.next(), judgement: before == .suspected ? .cleared : nil)
        }
    }
}
