import MartletKafkaClientCore
import MartletNetworking
import MartletRecords

extension KafkaProducer {
    /// When a record counts as written.
    public enum Acks: Sendable {
        /// When all in-sync replicas have it.
        case all
        /// When the leader has it. It is lost if the leader fails right then.
        case leader
    }

    /// The codec of a batch.
    public enum Compression: String, CaseIterable, Sendable {
        case none, gzip, snappy, lz4, zstd
    }

    /// How a key chooses its record's partition. All producers of a topic need the same one, or a key's records are
    /// spread over several partitions. Records without a key fill a batch for one partition after another.
    public enum Partitioner: Sendable {
        /// As in Java's producer, Kafka Streams and franz-go. librdkafka calls it `murmur2_random`.
        case murmur2
        /// The default of librdkafka, and so of Confluent's clients for Python, Go and .NET: `consistent_random`. It
        /// treats an empty key like none.
        case crc32
        /// The default of Sarama. librdkafka calls it `fnv1a_random`.
        case fnv1a
        /// Returns a partition below `partitionCount`, or the record fails with `notFound`. It runs on the client's thread.
        case custom(@Sendable (_ key: [UInt8], _ partitionCount: Int) -> Int)

        /// The partition that the producer chooses for a key. `partitionCount` must be positive.
        public func partition(ofKey key: [UInt8], partitionCount: Int) -> Int {
            key.withUnsafeBytes { Int(core.partition(ofKey: $0, count: partitionCount)) }
        }

        fileprivate var core: KeyHash {
            switch self {
            case .murmur2: .murmur2
            case .crc32: .crc32
            case .fnv1a: .fnv1a
            case .custom(let choose): .custom(choose)
            }
        }
    }

    /// How records are batched and delivered.
    public struct Configuration: Sendable {
        /// By default `all`: `acks`. The property's value 0 is taken as 1, since every record has a result.
        public var acks = Acks.all
        /// Whether brokers recognize a retried record (KIP-98), by default true: `enable.idempotence`. It needs `acks`
        /// to be `all`.
        public var isIdempotent = true
        /// By default that of Java's producer: librdkafka's `partitioner`.
        public var partitioner = Partitioner.murmur2
        /// By default none: `compression.type`.
        public var compression = Compression.none
        /// Nil for Kafka's default: `compression.zstd.level` and the like.
        public var compressionLevel: Int?
        /// How long a batch waits for more records, by default 5 ms: `linger.ms`. A `send` on an idle producer does not
        /// wait.
        public var linger = Duration.milliseconds(5)
        /// The size of a full batch before compression, by default 1 MB: `batch.size`.
        public var batchBytes = 1_000_000
        /// Callers wait while this much is unacknowledged, by default 32 MiB: `buffer.memory`.
        public var bufferBytes = 32 << 20
        /// The limit of a request, and so of a record before compression, by default 1 MiB: `max.request.size`.
        public var maximumRequestBytes = 1 << 20
        /// How long a record is retried, by default 120 s: `delivery.timeout.ms`. It waits half as long for its topic
        /// to exist.
        public var deliveryTimeout = Duration.seconds(120)
        /// When the broker aborts an open transaction, by default after 60 s: `transaction.timeout.ms`.
        public var transactionTimeout = Duration.seconds(60)
        /// Changes the headers of each record. It runs in the task that sends the record, so it can add that task's
        /// trace context: see <doc:Services>.
        public var injectHeaders: (@Sendable (inout [Header]) -> Void)?

        public init() {}

        func checked(transactionalID: String? = nil) throws(KafkaError) -> ProducerConfiguration {
            var core = ProducerConfiguration()
            // Of one partition there are never more than five.
            core.maximumInFlight = 32
            try require(!isIdempotent || acks == .all, "an idempotent producer needs acks to be all")
            if let transactionalID {
                try require(id: transactionalID, "a transactional id")
                try require(isIdempotent, "a transactional producer must be idempotent")
            }
            core.acks = acks == .all ? .all : .leader
            core.isIdempotent = isIdempotent
            core.keyHash = partitioner.core
            core.transactionalId = transactionalID
            core.compression = MartletRecords.Compression(name: compression.rawValue) ?? .none
            core.compressionLevel = compressionLevel
            if let level = compressionLevel {
                try require(core.compression.allows(level: level), "compression \(compression) has no level \(level)")
            }
            try require(
                batchBytes >= 0 && bufferBytes > 0, "batchBytes must not be negative, and bufferBytes must be positive")
            try require(
                (1 << 10...256 << 20).contains(maximumRequestBytes),
                "maximumRequestBytes must be between 1 KiB and 256 MiB")
            core.batchSize = batchBytes
            core.bufferMemory = bufferBytes
            core.maximumRequestSize = maximumRequestBytes
            core.linger = try linger.interval("linger", minimum: .zero)
            core.deliveryTimeout = try deliveryTimeout.interval("deliveryTimeout")
            try require(linger < deliveryTimeout, "linger must be shorter than deliveryTimeout")
            core.metadataTimeout = .nanoseconds(core.deliveryTimeout.nanoseconds / 2)
            core.transactionTimeout = try transactionTimeout.interval("transactionTimeout")
            return core
        }
    }
}
