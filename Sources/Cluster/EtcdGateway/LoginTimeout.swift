import MartletRuntime

/// How long the next login may take: twice as long as the last ones, within limits.
///
/// etcd hashes a password for each login, even after its client has given up. With a fixed time-out, an etcd that gets
/// little of a processor would be kept busy by logins of which none succeeds.
struct LoginTimeout {
    /// A login may take at most so many times as long as another request.
    private static let longestFactor: Int64 = 8

    /// How long the last successful login has taken, or the longest failed one since.
    private var duration = Interval.zero

    /// - Parameter requestTimeout: that of other requests.
    func next(requestTimeout: Interval) -> Interval {
        min(max(duration * 2, requestTimeout), requestTimeout * Self.longestFactor)
    }

    mutating func loginSucceeded(after duration: Interval) { self.duration = duration }

    /// A quick failure may be that of another endpoint than the slow one, so it shortens nothing.
    mutating func loginFailed(after duration: Interval) { self.duration = max(self.duration, duration) }
}
