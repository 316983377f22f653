public import MartletBytes
import MartletClocks

/// A client's batch after all the work that does not need its log. It may be made on any thread.
public final class PreparedBatch: Sendable {
    public enum Outcome: Sendable {
        /// The facts are those of `rebuilt` if that is stored in place of the client's bytes.
        case accepted(BatchFacts, rebuilt: Buffer?)
        case rejected(BatchRejection)
    }

    public let outcome: Outcome

    init(_ outcome: Outcome) { self.outcome = outcome }

    /// The size of the rebuilt batch in bytes; 0 if there is none.
    public var rebuiltBytes: Int { if case .accepted(_, let rebuilt?) = outcome { rebuilt.count } else { 0 } }
}

/// Verifies a client's batch, and rebuilds it if the topic stores it in another form.
public struct BatchPreparer: Sendable {
    /// Sizes in bytes with which `prepareIfCheap` takes about 10 ms at worst.
    enum Cheap {
        static let stored = 2 << 20
        static let storedGzip = 256 << 10
        static let decompressed = CodecScratch.retainedCapacity
        static let compressedQuickly = 1 << 20
        static let compressedSlowly = 16 << 10
    }

    public let rules: VerificationRules
    /// The codec in which the topic stores its batches; nil for that of the producer.
    public let compression: Compression?
    private let level: Int?

    /// - Parameter level: Kafka's level of `compression`; nil for the default.
    public init(rules: VerificationRules, compression: Compression?, level: Int?) {
        self.rules = rules
        self.compression = compression
        self.level = compression == nil ? nil : level
    }

    /// This may take seconds: a batch may decompress to `rules.maximumDecompressedSize`.
    ///
    /// - Parameters:
    ///   - field: the `records` field of one partition. It is not changed.
    ///   - version: of the Produce request.
    ///   - now: the broker's clock.
    public func prepare(_ field: UnsafeRawBufferPointer, version: Int16, now: WallTime, _ scratch: CodecScratch)
        -> PreparedBatch
    {
        switch verify(field, by: rules, version: version, now: now, scratch) {
        case .failure(let rejection): return PreparedBatch(.rejected(rejection))
        case .success(let facts):
            return rebuild(field, facts, limit: rules.maximumDecompressedSize, scratch)
                ?? PreparedBatch(.rejected(BatchRejection(.corruptMessage, "the records cannot be decompressed")))
        }
    }

    /// As `prepare`, but nil if that would take too long for an event loop.
    public func prepareIfCheap(_ field: UnsafeRawBufferPointer, version: Int16, now: WallTime, _ scratch: CodecScratch)
        -> PreparedBatch?
    {
        guard BatchPreparer.isCheapToRead(field) else { return nil }
        var lowered = rules
        lowered.maximumDecompressedSize = min(rules.maximumDecompressedSize, Cheap.decompressed)
        switch verify(field, by: lowered, version: version, now: now, scratch) {
        case .failure(let rejection):
            let mayBeOfLoweredLimit = rejection.reason == .messageTooLarge && lowered != rules
            return mayBeOfLoweredLimit ? nil : PreparedBatch(.rejected(rejection))
        case .success(let facts):
            let target = compression ?? facts.header.attributes.compression ?? .none
            let limit = target.isQuick(at: level) ? Cheap.compressedQuickly : Cheap.compressedSlowly
            if facts.needsRebuild(for: compression), field.count > limit { return nil }
            return rebuild(field, facts, limit: min(limit, rules.maximumDecompressedSize), scratch)
        }
    }

    /// Whether an event loop may decompress the first few megabytes of the batch in a `records` field.
    public static func isCheapToRead(_ field: UnsafeRawBufferPointer) -> Bool {
        field.count <= (BatchAttributes(ofBatch: field)?.compression == .gzip ? Cheap.storedGzip : Cheap.stored)
    }

    private func verify(
        _ field: UnsafeRawBufferPointer, by rules: VerificationRules, version: Int16, now: WallTime,
        _ scratch: CodecScratch
    ) -> Result<BatchFacts, BatchRejection> {
        let verifier = BatchVerifier(rules: rules, produceVersion: version, now: now, scratch: scratch)
        return Result { () throws(BatchRejection) in try verifier.verify(field) }
    }

    /// nil if the batch has to be rebuilt, and its records cannot be decompressed within `limit` bytes.
    private func rebuild(_ field: UnsafeRawBufferPointer, _ facts: BatchFacts, limit: Int, _ scratch: CodecScratch)
        -> PreparedBatch?
    {
        guard facts.needsRebuild(for: compression) else { return PreparedBatch(.accepted(facts, rebuilt: nil)) }
        let rebuilder = BatchRebuilder(
            compression: compression ?? facts.header.attributes.compression ?? .none, level: level,
            maximumDecompressedSize: limit, scratch: scratch)
        guard let view = try? RecordBatchView(field), let rebuilt = try? rebuilder.rebuild(view, facts),
            let header = rebuilt.withUnsafeBytes({ try? RecordBatchHeader($0) })
        else { return nil }
        guard rebuilt.count <= rules.maximumBatchSize else {
            let reason = "\(rebuilt.count) bytes in the topic's codec; the topic takes \(rules.maximumBatchSize)"
            return PreparedBatch(.rejected(BatchRejection(.messageTooLarge, reason)))
        }
        var facts = facts
        facts.header = header
        facts.stamp = nil
        return PreparedBatch(.accepted(facts, rebuilt: rebuilt))
    }
}

extension Compression {
    /// Whether the codec compresses at least about 100 MB a second at this level; nil is the default level.
    fileprivate func isQuick(at level: Int?) -> Bool {
        switch self {
        case .none, .snappy: true
        case .gzip: false
        case .lz4: (level ?? defaultLevel) == defaultLevel
        case .zstd: (level ?? defaultLevel) <= defaultLevel
        }
    }
}
