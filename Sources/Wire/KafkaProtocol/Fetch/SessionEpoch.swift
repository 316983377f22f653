/// The epochs that number the requests of a fetch session (KIP-227) or a share session (KIP-932).
public enum SessionEpoch {
    /// Opens a session.
    public static let initial: Int32 = 0
    /// Closes the session.
    public static let final: Int32 = -1

    /// The epoch of an open session's next request. As in Kafka, 1 follows 2³¹ − 1.
    @inlinable
    public static func next(after epoch: Int32) -> Int32 { epoch == .max ? 1 : epoch + 1 }
}
