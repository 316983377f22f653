import MartletBytes

/// Reads a Produce request (key 0) from start to end, in one pass.
///
/// After `init`, `nextTopic` returns each topic, and `nextPartition` the partitions of the topic returned last, all of
/// which must be read before the next topic. Only when `nextTopic` has returned nil is it known that the whole request is
/// well-formed.
///
/// Version 9 is flexible, 13 has topic ids in place of names. Names and records stay in the frame: they must not outlive
/// the closure or tick in which the frame is valid.
public struct ProduceRequestReader {
    public static let versions: ClosedRange<Int16> = 3...13

    @usableFromInline var cursor: ByteCursor
    @usableFromInline var topicsLeft: Int
    @usableFromInline var partitionsLeft = 0
    public let version: Int16
    /// UTF-8; nil when the producer is not transactional.
    public let transactionalId: UnsafeRawBufferPointer?
    /// 0 wants no response at all, 1 the leader's word, -1 that of all in-sync replicas.
    public let acks: Int16
    public let timeoutMs: Int32
    public let topicCount: Int

    @inlinable var compact: Bool { version >= 9 }

    /// The bytes that have not been read. Once `nextTopic` has returned nil, they belong to nothing.
    public var remaining: Int { cursor.remaining }

    /// - Parameters:
    ///   - body: the frame behind the request header.
    ///   - maximumElements: topics and partitions that it may have in all.
    /// - Throws: if the version is not supported, or the bytes are truncated or malformed.
    @inlinable
    public init(
        _ body: UnsafeRawBufferPointer, version: Int16, maximumElements: Int = .max
    ) throws(DecodeError) {
        guard version >= 3, version <= 13 else { throw .unsupportedVersion }
        let compact = version >= 9
        var cursor = ByteCursor(body)
        cursor.elementsLeft = maximumElements
        self.version = version
        transactionalId = try cursor.nullableText(compact: compact)
        acks = try cursor.int16()
        timeoutMs = try cursor.int32()
        let minimumSize = ByteCursor.minimumTopicSize(version: version, compact: compact)
        guard let count = try cursor.arrayCount(compact: compact, minimumElementSize: minimumSize) else {
            throw .unexpectedNull
        }
        topicCount = count
        topicsLeft = count
        self.cursor = cursor
    }

    /// Returns the next topic, or nil at the end of the request.
    ///
    /// - Throws: if the request is malformed or has too many elements.
    @inlinable
    public mutating func nextTopic() throws(DecodeError) -> Topic? {
        precondition(partitionsLeft == 0, "the partitions of a topic are read before the next topic")
        if topicsLeft < topicCount, compact { try cursor.skipTaggedFields() }
        guard topicsLeft > 0 else {
            if compact { try cursor.skipTaggedFields() }
            return nil
        }
        topicsLeft -= 1
        let (name, id) = try cursor.topic(version: version, compact: compact)
        guard let count = try cursor.arrayCount(compact: compact, minimumElementSize: compact ? 6 : 8) else {
            throw .unexpectedNull
        }
        partitionsLeft = count
        return Topic(name: name, topicId: id, partitionCount: count)
    }

    /// Returns the next partition of the topic, or nil after the last one.
    ///
    /// - Throws: if the request is malformed or has too many elements.
    @inlinable
    public mutating func nextPartition() throws(DecodeError) -> Partition? {
        guard partitionsLeft > 0 else { return nil }
        partitionsLeft -= 1
        let index = try cursor.int32()
        var records: UnsafeRawBufferPointer?
        if let length = try cursor.bytesLength(compact: compact) { records = try cursor.take(length) }
        if compact { try cursor.skipTaggedFields() }
        return Partition(index: index, records: records)
    }

    public struct Topic {
        /// UTF-8; empty from version 13 on.
        public let name: UnsafeRawBufferPointer
        /// Zero before version 13.
        public let topicId: UUID
        public let partitionCount: Int

        @usableFromInline
        init(name: UnsafeRawBufferPointer, topicId: UUID, partitionCount: Int) {
            self.name = name
            self.topicId = topicId
            self.partitionCount = partitionCount
        }
    }

    public struct Partition {
        public let index: Int32
        /// The record batches where they lie in the frame; nil is null.
        public let records: UnsafeRawBufferPointer?

        @usableFromInline
        init(index: Int32, records: UnsafeRawBufferPointer?) {
            self.index = index
            self.records = records
        }

        /// The records, to be stamped in place.
        ///
        /// - Parameter frame: the memory that the request was read from, or that contains it.
        @inlinable
        public func records(in frame: UnsafeMutableRawBufferPointer) -> UnsafeMutableRawBufferPointer? {
            guard let records, let start = records.baseAddress, let base = frame.baseAddress else { return nil }
            let offset = start - UnsafeRawPointer(base)
            precondition(offset >= 0 && offset <= frame.count - records.count, "the records lie in another frame")
            return UnsafeMutableRawBufferPointer(start: base + offset, count: records.count)
        }
    }
}
