/// The sizes that a coordinator's log accepts, in bytes.
public struct CoordinatorLimits: Sendable, Hashable {
    /// The largest record: the bytes of its key and value together.
    public var record: Int
    /// The largest decision, whose records are written as one batch: their keys and values, and `recordOverhead` for
    /// each record.
    public var decision: Int

    /// The most bytes that a record takes in a batch besides its key and value.
    public static let recordOverhead = 32

    public init(record: Int = .max, decision: Int = .max) {
        self.record = record
        self.decision = decision
    }
}
