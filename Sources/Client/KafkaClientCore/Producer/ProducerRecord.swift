import MartletBytes
import MartletRecords

/// A record to be written.
public struct ProducerRecord: Sendable {
    public var topic: String
    /// Nil leaves the choice to the key, or without one to the producer.
    public var partition: Int32?
    /// Milliseconds since 1970; nil is now.
    public var timestamp: Int64?
    public var key: [UInt8]?
    /// Nil is a tombstone.
    public var value: [UInt8]?
    public var headers: [RecordHeader]

    public init(
        topic: String, partition: Int32? = nil, timestamp: Int64? = nil, key: [UInt8]? = nil, value: [UInt8]?,
        headers: [RecordHeader] = []
    ) {
        self.topic = topic
        self.partition = partition
        self.timestamp = timestamp
        self.key = key
        self.value = value
        self.headers = headers
    }

    func borrowed<Result>(_ body: (BorrowedRecord) -> Result) -> Result {
        (key ?? []).withUnsafeBytes { keyBytes in
            (value ?? []).withUnsafeBytes { valueBytes in
                body(
                    BorrowedRecord(
                        partition: partition, timestamp: timestamp, key: key == nil ? nil : keyBytes,
                        value: value == nil ? nil : valueBytes, headers: headers))
            }
        }
    }
}

/// A `ProducerRecord` without its topic, whose key and value are valid during the call that hands it over.
package struct BorrowedRecord {
    let partition: Int32?
    let timestamp: Int64?
    let key: UnsafeRawBufferPointer?
    let value: UnsafeRawBufferPointer?
    let headers: [RecordHeader]
    let sizeEstimate: Int

    package init(
        partition: Int32?, timestamp: Int64?, key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer?,
        headers: [RecordHeader]
    ) {
        self.partition = partition
        self.timestamp = timestamp
        self.key = key
        self.value = value
        self.headers = headers
        sizeEstimate = Self.sizeEstimate(keyAndValue: (key?.count ?? 0) + (value?.count ?? 0), headers: headers)
    }

    /// An upper bound on a record's size in a batch.
    package static func sizeEstimate(keyAndValue: Int, headers: [RecordHeader]) -> Int {
        headers.reduce(32 + keyAndValue) { $0 + 10 + $1.key.count + ($1.value?.count ?? 0) }
    }

    func copy(for topic: String) -> ProducerRecord {
        ProducerRecord(
            topic: topic, partition: partition, timestamp: timestamp, key: key.map(Array.init),
            value: value.map(Array.init), headers: headers)
    }
}

/// Where a record was written.
public struct RecordMetadata: Sendable, Equatable {
    public let partition: TopicPartition
    /// -1 if unknown: without acknowledgement, and where a broker only knows that it has the record already.
    public let offset: Int64
    /// Milliseconds since 1970: the broker's time where the topic says so, else the record's.
    public let timestamp: Int64
}

/// Called once for each record, with its offset or its error.
public typealias DeliveryHandler = (Result<RecordMetadata, ClientError>) -> Void
