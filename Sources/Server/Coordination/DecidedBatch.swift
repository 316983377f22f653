/// The decisions that go into one batch of a coordinator's log.
public struct DecidedBatch: Sendable {
    /// The version that is committed with the batch.
    public let version: StateVersion
    public let records: [(key: [UInt8], value: [UInt8]?)]
    /// nil for records that count at once.
    public let transaction: TransactionPart?

    @inlinable init(version: StateVersion, records: [(key: [UInt8], value: [UInt8]?)], transaction: TransactionPart?) {
        self.version = version
        self.records = records
        self.transaction = transaction
    }
}
