/// Waiting for a peer that does not read. The pending output alone does not show that, because a socket takes several megabytes.
extension Connection {
    private static let longestPollInterval = Interval.milliseconds(128)

    /// Whether the connection still serves requests, and has output for which its peer has had no room. It may take a system call.
    public var hasUnsentOutput: Bool { state == .open && (!output.isEmpty || Socket.unsentBytes(descriptor) > 0) }

    /// Calls `completion` soon after `hasUnsentOutput` has become false, and never at once.
    public func waitForUnsentOutput(completion: @escaping () -> Void) {
        pollUnsentOutput(after: .milliseconds(1), completion: completion)
    }

    private func pollUnsentOutput(after interval: Interval, completion: @escaping () -> Void) {
        eventLoop.schedule(after: interval) { [self] in
            guard hasUnsentOutput else { return completion() }
            pollUnsentOutput(after: min(interval + interval, Self.longestPollInterval), completion: completion)
        }
    }
}
