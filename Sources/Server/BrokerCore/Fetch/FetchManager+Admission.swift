import MartletRuntime

/// What a fetch waits for before its request is parsed.
extension FetchManager {
    /// About the size of a partition's row in a request.
    fileprivate static let requestBytesPerPartition = 32
    /// A request of this size takes so long to parse that a tick has no time for many of them.
    private static let wideRequestBytes = 4 << 10

    enum Admission {
        case admitted
        /// The fetch has had its wait in the `FetchQueue`, and reads at once.
        case admittedInTurn
        /// The request is served again later, from its beginning.
        case postponed
    }

    @inline(__always)
    func admit(_ session: ClientSession, requestBytes: Int) -> Admission {
        if session.fetchPace.wasShortened {
            guard !session.connection.hasUnsentOutput else {
                session.connection.waitForUnsentOutput(completion: session.postpone())
                return .postponed
            }
            session.fetchPace.shortenedResponseWasTaken()
        }
        guard requestBytes >= Self.wideRequestBytes, !session.connection.isExemptFromBudget else { return .admitted }
        return admitWideRequest(of: session, bytes: requestBytes)
    }

    private func admitWideRequest(of session: ClientSession, bytes: Int) -> Admission {
        if session.fetchPace.hasTurn {
            session.fetchPace.hasTurn = false
            return .admittedInTurn
        }
        if queue.hasTime { return .admitted }
        wake(PostponedFetch(session: session, requestBytes: bytes, manager: self, resume: session.postpone()))
        return .postponed
    }
}

/// The place in the `FetchQueue` of a request that is still in its connection.
private final class PostponedFetch: ParkedFetch {
    let isOfFollower = false
    private let session: ClientSession
    private let requestBytes: Int
    private unowned let manager: FetchManager
    private let resume: () -> Void

    init(session: ClientSession, requestBytes: Int, manager: FetchManager, resume: @escaping () -> Void) {
        self.session = session
        self.requestBytes = requestBytes
        self.manager = manager
        self.resume = resume
    }

    func arrived(bytes: Int) {}

    func readAgain() {
        // The request is served only in the next tick. If it did not count now, this tick would resume all that wait.
        manager.queue.countRead(by: self, partitions: requestBytes / FetchManager.requestBytesPerPartition, bytes: 0)
        session.fetchPace.hasTurn = true
        resume()
    }
}
