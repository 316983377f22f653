public import FoundationEssentials
import MartletBytes
import MartletClientMessages
import MartletKafkaClientCore

/// A record to be written. ``Topic`` makes them from typed keys and values.
public struct ProducerRecord: Sendable {
    public var topic: String
    /// Records with the same key go to the same partition, which ``KafkaProducer/Configuration/partitioner`` chooses.
    public var key: [UInt8]?
    /// Nil is a tombstone, which deletes the key from a compacted topic.
    public var value: [UInt8]?
    public var headers: [Header]
    /// Nil leaves the choice to the key, or without one to the producer.
    public var partition: Int?
    /// Stored in milliseconds, and not before 1970. Nil is now.
    public var timestamp: Date? {
        get { seconds.map(Date.init(timeIntervalSinceReferenceDate:)) }
        set { seconds = newValue?.timeIntervalSinceReferenceDate }
    }
    /// Since the reference date. The size of a `Date` is only known at run time, which would slow down each copy of a record.
    private(set) var seconds: Double?

    /// Milliseconds since 1970. It is nil also for a time that a record cannot have.
    package var timestampMs: Int64? {
        get { seconds.flatMap { recordTimestamp(seconds: $0 + Date.timeIntervalBetween1970AndReferenceDate) } }
        set { seconds = newValue.map { Double($0) / 1_000 - Date.timeIntervalBetween1970AndReferenceDate } }
    }

    /// The time before which a share group does not get the record, as the header `martlet-deliver-at`. See <doc:Queues>.
    ///
    /// Only Martlet honours it, and only for share groups. Other readers get the record at once.
    public var deliverAt: Date? {
        get {
            let value = headers.last { $0.key == DeliverAtHeader.name }?.value
            return value.flatMap(DeliverAtHeader.time).map(Date.init(milliseconds:))
        }
        set {
            headers.removeAll { $0.key == DeliverAtHeader.name }
            guard let newValue else { return }
            // Rounded up, so that the record is not early. The broker makes a dead letter of a time that is too late.
            let milliseconds = (max(newValue.timeIntervalSince1970, 0) * 1_000).rounded(.up)
            let time = Int64(exactly: milliseconds) ?? .max
            headers.append(Header(DeliverAtHeader.name, DeliverAtHeader.value(for: time)))
        }
    }

    public init(
        topic: String, key: [UInt8]? = nil, value: [UInt8]?, headers: [Header] = [], partition: Int? = nil,
        timestamp: Date? = nil
    ) {
        self.topic = topic
        self.key = key
        self.value = value
        self.headers = headers
        self.partition = partition
        seconds = timestamp?.timeIntervalSinceReferenceDate
    }

    /// A record with text in UTF-8.
    @_disfavoredOverload
    public init(
        topic: String, key: String? = nil, value: String?, headers: [Header] = [], partition: Int? = nil,
        timestamp: Date? = nil
    ) {
        self.init(
            topic: topic, key: key.map { Array($0.utf8) }, value: value.map { Array($0.utf8) }, headers: headers,
            partition: partition, timestamp: timestamp)
    }
}

/// Where a record was written.
public struct RecordMetadata: Hashable, Sendable {
    public let topic: String
    public let partition: Int
    /// -1 in the rare case that a broker recognizes a repeated record, and does not say where it is.
    public let offset: Int64
    /// The record's, or with `message.timestamp.type=LogAppendTime` the broker's.
    public var timestamp: Date { Date(milliseconds: milliseconds) }
    private let milliseconds: Int64

    /// For the tests of code that handles results.
    public init(topic: String, partition: Int, offset: Int64, timestamp: Date) {
        self.topic = topic
        self.partition = partition
        self.offset = offset
        milliseconds = timestamp.milliseconds ?? -1
    }

    init(_ core: MartletKafkaClientCore.RecordMetadata) {
        topic = core.partition.topic
        partition = Int(core.partition.partition)
        offset = core.offset
        milliseconds = core.timestamp
    }
}
