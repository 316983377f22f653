/// The limits beyond which a topic deletes records, whether a share group has finished them or not.
package struct RetentionLimits: Sendable {
    /// nil is no limit.
    package let milliseconds: Int64?
    /// Of each partition; nil is no limit.
    package let bytes: Int64?

    /// Takes the limits of a topic that deletes old records. Returns nil if it waits for the group without a limit.
    ///
    /// - Parameter longestWaitMs: the age at which a rule for topics ends that wait.
    package init?(retentionMs: Int64?, retentionBytes: Int64?, waitsForGroup: Bool, longestWaitMs: Int64?) {
        guard waitsForGroup else {
            milliseconds = retentionMs
            bytes = retentionBytes
            return
        }
        guard let longestWaitMs else { return nil }
        milliseconds = retentionMs.map { max($0, longestWaitMs) }
        bytes = nil
    }
}
