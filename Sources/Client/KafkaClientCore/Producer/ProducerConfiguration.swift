import MartletNetworking
import MartletRecords

/// How records are gathered and delivered. Defaults are those of Kafka's own producer.
public struct ProducerConfiguration: Sendable {
    /// When a record counts as written.
    public enum Acknowledgement: Int16, Sendable {
        /// No acknowledgement: a record counts as delivered once it is sent, and its offset is unknown.
        case none = 0
        /// When the partition's leader has it.
        case leader = 1
        /// When all in-sync replicas have it.
        case all = -1
    }

    public var acks = Acknowledgement.all
    /// Whether brokers recognise batches that are sent again, so that each record is written once and in order. Needs
    /// `acks` to be `all`.
    public var isIdempotent = true
    public var keyHash = KeyHash.murmur2
    public var compression = Compression.none
    /// Nil is the codec's default.
    public var compressionLevel: Int?
    /// Bytes at which a batch is complete, before compression.
    public var batchSize = 16_384
    /// How long a batch waits for more records.
    public var linger = Interval.milliseconds(5)
    /// Bytes of records that may wait for delivery before `Producer.isFull`.
    public var bufferMemory = 32 << 20
    /// Bytes of one request, and so of one record.
    public var maximumRequestSize = 1 << 20
    /// Requests to one broker that may be outstanding at a time; of one partition only one without idempotence, so that
    /// a retry cannot overtake.
    public var maximumInFlight = 5
    /// From accepting a record to giving up on it.
    public var deliveryTimeout = Interval.seconds(120)
    /// How long a record waits for its topic's metadata: `max.block.ms`.
    public var metadataTimeout = Interval.seconds(60)

    /// Whether nothing more is sent once a record could not be written. What was accepted before that record is still
    /// written. Behind it nothing is written to its partition, and to others only what was on its way already.
    public var stopsAtFirstLoss = false

    /// With an id all records are written in transactions; see `Producer.initTransactions`. Needs `isIdempotent`.
    public var transactionalId: String?
    /// How long a transaction may be open before its coordinator aborts it.
    public var transactionTimeout = Interval.seconds(60)

    public init() {}
}
