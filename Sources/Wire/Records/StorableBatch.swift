/// One whole batch on its way into a log: its bytes, and the header that they have, which is read once.
///
/// It borrows its bytes, which nobody else may change meanwhile.
public struct StorableBatch {
    public let bytes: UnsafeMutableRawBufferPointer
    @usableFromInline var current: RecordBatchHeader
    /// The records were read, and each has a timestamp.
    public let hasVerifiedTimestamps: Bool

    @inlinable public var header: RecordBatchHeader { current }

    /// The batch that fills `bytes`.
    ///
    /// - Throws: if the header is invalid, and `truncated` if the batch has another size than `bytes`.
    @inlinable
    public init(_ bytes: UnsafeMutableRawBufferPointer) throws(RecordBatchError) {
        current = try RecordBatchHeader(UnsafeRawBufferPointer(bytes))
        guard current.totalSize == bytes.count else { throw .truncated }
        self.bytes = bytes
        hasVerifiedTimestamps = false
    }

    /// The batch at the start of a field that was verified, with the timestamps that it is to have.
    ///
    /// - Parameter facts: what `BatchVerifier` found in this field.
    @inlinable @inline(__always)
    public init(_ field: UnsafeMutableRawBufferPointer, _ facts: BatchFacts) {
        precondition(facts.header.totalSize <= field.count, "the facts of another batch")
        bytes = UnsafeMutableRawBufferPointer(start: field.baseAddress, count: facts.header.totalSize)
        current = facts.header
        hasVerifiedTimestamps = facts.hasVerifiedTimestamps
        if let stamp = facts.stamp { apply(stamp) }
    }

    /// A read-only view of the batch.
    @inlinable public var view: RecordBatchView { RecordBatchView(UnsafeRawBufferPointer(bytes), header: header) }

    /// Writes what the partition's leader decides. The checksum does not cover these fields.
    @inlinable
    public mutating func assign(baseOffset: Int64, partitionLeaderEpoch: Int32) {
        current.baseOffset = baseOffset
        current.partitionLeaderEpoch = partitionLeaderEpoch
        bytes.storeBigEndian(baseOffset, at: 0)
        bytes.storeBigEndian(partitionLeaderEpoch, at: RecordBatchHeader.Position.partitionLeaderEpoch)
    }

    @usableFromInline
    mutating func apply(_ stamp: TimestampStamp) {
        do throws(RecordBatchError) {
            try MutableRecordBatchView(bytes).apply(stamp)
            current = try RecordBatchHeader(UnsafeRawBufferPointer(bytes))
        } catch {
            preconditionFailure("the facts of another batch: \(error)")
        }
    }
}
