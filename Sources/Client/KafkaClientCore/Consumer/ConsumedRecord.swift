import MartletRecords

/// A record that was fetched. Key, value and headers are borrowed: they are valid during the call that hands it over.
public struct ConsumedRecord {
    public let offset: Int64
    /// Milliseconds since 1970; -1 when it has none.
    public let timestamp: Int64
    public let timestampType: TimestampType
    /// The epoch of the leader that appended it.
    public let leaderEpoch: Int32
    public let key: UnsafeRawBufferPointer?
    /// Nil is a tombstone.
    public let value: UnsafeRawBufferPointer?
    public let headers: RecordHeaders
    /// Whether its transaction was aborted. Only known with `ConsumerConfiguration.deliversAborted`.
    public let isAborted: Bool

    /// The bytes of its key, value and headers.
    @inlinable public var size: Int { (key?.count ?? 0) + (value?.count ?? 0) + headers.byteCount }
}

extension ConsumedRecord {
    @inline(__always)
    init(_ record: RecordView, in header: RecordBatchHeader, isAborted: Bool = false) {
        self.init(
            offset: header.offset(of: record), timestamp: header.timestamp(of: record),
            timestampType: header.attributes.timestampType,
            leaderEpoch: header.partitionLeaderEpoch, key: record.key, value: record.value, headers: record.headers,
            isAborted: isAborted)
    }

    /// Makes a record that is in no batch.
    package init(_ record: RecordView, offset: Int64, timestamp: Int64) {
        self.init(
            offset: offset, timestamp: timestamp, timestampType: .createTime, leaderEpoch: -1, key: record.key,
            value: record.value, headers: record.headers, isAborted: false)
    }
}
