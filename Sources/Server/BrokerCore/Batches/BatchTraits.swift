import MartletPartitions
import MartletRecords

/// What sets a produced batch apart from a plain one. Parsing determines it from the request's size, the topic's
/// settings and the batch's attributes, before anything in the batch is verified.
struct BatchTraits: OptionSet {
    let rawValue: UInt8

    /// The batch is marked as part of a transaction.
    static var transactional: BatchTraits { BatchTraits(rawValue: 1) }
    /// The topic validates records against schemas.
    static var validated: BatchTraits { BatchTraits(rawValue: 2) }
    /// The batch is compressed, or its topic prescribes a codec.
    static var usesCodec: BatchTraits { BatchTraits(rawValue: 4) }
    /// The request has so many bytes that even verifying plain batches may take a shard too long.
    static var inLargeRequest: BatchTraits { BatchTraits(rawValue: 8) }

    /// Whether the batch may be too costly for a shard, which makes its request a `SlowProduce`.
    @inline(__always)
    var needsCheck: Bool { contains(.validated) || contains(.usesCodec) || contains(.inLargeRequest) }
}

extension BatchTraits {
    private static let largeRequestBytes = 4 << 20

    /// The traits that all batches of a request for one topic share.
    ///
    /// - Parameter topic: nil if it does not exist.
    @inline(__always)
    init(topic: TopicEntry?, requestBytes: Int) {
        self.init()
        if requestBytes > BatchTraits.largeRequestBytes { formUnion(.inLargeRequest) }
        guard let topic else { return }
        if topic.validatesSchemas { formUnion(.validated) }
        if topic.setsCompression { formUnion(.usesCodec) }
    }

    /// The traits that a batch's own attributes give it.
    @inline(__always)
    init(records: UnsafeRawBufferPointer) {
        self.init()
        guard let attributes = BatchAttributes(ofBatch: records) else { return }
        if attributes.isTransactional { formUnion(.transactional) }
        if attributes.isCompressed { formUnion(.usesCodec) }
    }
}
