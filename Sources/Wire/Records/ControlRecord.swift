import MartletBytes

/// The kinds of records in control batches, by the number in their key.
public enum ControlRecordType: Int16, Sendable {
    case abort = 0
    case commit = 1
    case leaderChange = 2
    case snapshotHeader = 3
    case snapshotFooter = 4
    case kraftVersion = 5
    case kraftVoters = 6
    /// Martlet's own; see `MirrorEndMarker`.
    case copyEnd = 10_000

    static let version: Int16 = 0

    /// The type that the key of a control record names; nil for one that is not known, which readers pass over.
    ///
    /// - Throws: if the key is not that of a control record.
    public init?(key: UnsafeRawBufferPointer?) throws(DecodeError) {
        guard let key else { throw .unexpectedNull }
        var cursor = ByteCursor(key)
        guard try cursor.int16() >= ControlRecordType.version else { throw .unsupportedVersion }
        self.init(rawValue: try cursor.int16())
    }
}

/// The record that ends a transaction in a partition. It is alone in its batch.
public struct EndTransactionMarker: Equatable, Sendable {
    public enum Outcome: Sendable {
        case abort
        case commit

        var type: ControlRecordType { self == .commit ? .commit : .abort }
    }

    static let version: Int16 = 0

    public var outcome: Outcome
    /// The epoch of the transaction coordinator that decided.
    public var coordinatorEpoch: Int32

    public init(_ outcome: Outcome, coordinatorEpoch: Int32) {
        self.outcome = outcome
        self.coordinatorEpoch = coordinatorEpoch
    }

    /// Reads a record of a control batch; nil for other kinds. Values of later versions begin like the first.
    ///
    /// - Throws: if the key or the value is null or malformed.
    public init?(_ record: RecordView) throws(DecodeError) {
        switch try ControlRecordType(key: record.key) {
        case .abort: outcome = .abort
        case .commit: outcome = .commit
        default: return nil
        }
        guard let value = record.value else { throw .unexpectedNull }
        var cursor = ByteCursor(value)
        guard try cursor.int16() >= EndTransactionMarker.version else { throw .unsupportedVersion }
        coordinatorEpoch = try cursor.int32()
    }

    /// The marker that a control batch holds; nil for other batches and other control records.
    public init?(controlBatch batch: RecordBatchView) {
        guard batch.header.attributes.isControl, !batch.header.attributes.isCompressed else { return nil }
        var records = RecordIterator(uncompressed: batch)
        guard let record = try? records.next(), let marker = try? EndTransactionMarker(record) else { return nil }
        self = marker
    }

    /// The control batch with this marker; `timestamp` is in milliseconds since 1970.
    public func batch(producerId: Int64, producerEpoch: Int16, timestamp: Int64) -> Buffer {
        var value = ByteWriter(capacity: 16)
        value.write(EndTransactionMarker.version)
        value.write(coordinatorEpoch)
        var options = BatchBuilder.Options()
        options.producerId = producerId
        options.producerEpoch = producerEpoch
        options.isTransactional = true
        return outcome.type.batch(value: value.bytes, timestamp: timestamp, options)
    }
}

/// The record behind the last one that a mirror has copied from another cluster. The producers in front of it are those of that
/// cluster, so a log forgets them here. Clients pass over it, as over every control record that they do not know.
/// The restore of a single topic ends with this marker too.
public enum MirrorEndMarker {
    /// The control batch with this marker; `timestamp` is in milliseconds since 1970.
    public static func batch(timestamp: Int64) -> Buffer {
        ControlRecordType.copyEnd.batch(value: [0, 0], timestamp: timestamp, BatchBuilder.Options())
    }
}

extension RecordBatchHeader {
    /// Whether the batch is a `MirrorEndMarker`: in a topic, no other control batch is without a producer.
    @inlinable public var isMirrorEnd: Bool { attributes.isControl && !hasProducerId }
}

extension ControlRecordType {
    fileprivate func batch(value: [UInt8], timestamp: Int64, _ options: BatchBuilder.Options) -> Buffer {
        var key = ByteWriter(capacity: 16)
        key.write(ControlRecordType.version)
        key.write(rawValue)
        var options = options
        options.isControl = true
        var builder = BatchBuilder(options)
        let isTaken = builder.append(timestamp: timestamp, key: key.bytes, value: value)
        precondition(isTaken, "the first record always fits")
        return builder.finish()
    }
}
