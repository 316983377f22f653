/// Decides when an application whose sessions keep failing gives up.
struct RestartLimit {
    /// A session that lasts so long has worked, even if it had nothing to commit.
    private static let healthyDuration = Duration.seconds(600)

    private let timeout: Duration
    private var failingSince: ContinuousClock.Instant?
    private var sessionStart: ContinuousClock.Instant?

    init(timeout: Duration) { self.timeout = timeout }

    mutating func sessionBegan(at now: ContinuousClock.Instant) { sessionStart = now }

    mutating func sessionCommitted() { failingSince = nil }

    /// Takes note of a failed session. Returns whether another one may begin.
    mutating func allowsRestart(at now: ContinuousClock.Instant) -> Bool {
        if let sessionStart, now - sessionStart >= Self.healthyDuration { failingSince = nil }
        let since = failingSince ?? now
        failingSince = since
        return now - since < timeout
    }
}
