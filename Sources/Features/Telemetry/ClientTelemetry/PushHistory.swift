import MartletClocks
import MartletKafkaProtocol

/// What one connection has pushed last. It limits the rate of pushes before any work is spent on them.
///
/// Kafka keeps this for each instance id, which a client could change with every push.
package struct PushHistory {
    private let subscriptionID: Int32
    private let time: MonotonicTime
    private let wasTerminating: Bool

    package init(assignment: Assignment, isTerminating: Bool, time: MonotonicTime) {
        subscriptionID = assignment.id
        wasTerminating = isTerminating
        self.time = time
    }

    /// Returns why the connection may not push now, or nil if it may.
    ///
    /// The first push of an assignment and a terminating push may come at once. Any other may come after half the
    /// interval, so that a delay of the previous one does not make it early.
    package func refusal(ofPushFor assignment: Assignment, isTerminating: Bool, now: MonotonicTime) -> ErrorCode? {
        if wasTerminating { return .invalidRequest }
        if isTerminating || assignment.id != subscriptionID { return nil }
        return now - time < .milliseconds(assignment.intervalMs / 2) ? .throttlingQuotaExceeded : nil
    }
}
