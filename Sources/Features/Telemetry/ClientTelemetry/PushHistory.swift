import MartletKafkaProtocol

/// What one connection has pushed last. It limits the rate of pushes before any work is spent on them.
///
/// Kafka keeps this for each instance id, which a client could change with every push.
package struct PushHistory {
    private let subscriptionID: Int32
    private let timeMs: Int64
    private let wasTerminating: Bool

    /// - Parameter timeMs: on a monotonic clock.
    package init(assignment: Assignment, isTerminating: Bool, timeMs: Int64) {
        subscriptionID = assignment.id
        wasTerminating = isTerminating
        self.timeMs = timeMs
    }

    /// Returns why the connection may not push now, or nil if it may.
    ///
    /// The first push of an assignment and a terminating push may come at once. Any other may come after half the
    /// interval, so that a delay of the previous one does not make it early.
    package func refusal(ofPushFor assignment: Assignment, isTerminating: Bool, nowMs: Int64) -> ErrorCode? {
        if wasTerminating { return .invalidRequest }
        if isTerminating || assignment.id != subscriptionID { return nil }
        return nowMs - timeMs < assignment.intervalMs / 2 ? .throttlingQuotaExceeded : nil
    }
}
