public import MartletBytes

/// What is stored for one slot of a history, in four bytes.
struct LagEntry: Sendable, Equatable {
    /// Nothing is stored: the lag is as before, or no sample was taken.
    static let absent = LagEntry(rawValue: 0)
    /// A sample was tried, but the lag could not be measured.
    static let unknown = LagEntry(rawValue: 1)
    /// The raw value of a lag of 0.
    private static let zero: Int64 = 2

    let rawValue: UInt32

    init(rawValue: UInt32) { self.rawValue = rawValue }

    /// A lag above 4,294,967,293 records is stored as that number.
    init(lag: Int64) {
        let largest = Int64(UInt32.max) - Self.zero
        rawValue = UInt32(min(max(lag, 0), largest) + Self.zero)
    }

    var lag: Int64? { Int64(rawValue) >= Self.zero ? Int64(rawValue) - Self.zero : nil }
}

/// Twelve consecutive slots of one history. A chunk is the value of one record, which each change writes anew.
///
///     version    int16, which is 0
///     interval   varlong, in milliseconds
///     number     varlong
///     topics     a compact array of compact strings
///     entries    twelve unsigned varints: 0 for absent, 1 for unknown, or else the lag plus 2
public struct LagChunk: Sendable, Equatable {
    static let slotCount = 12
    private static let version: Int16 = 0

    /// As in `LagSlot`.
    let interval: Int64
    /// How many chunks lie between 1970 and this one.
    let number: Int64
    /// The topics whose lag is in one of the entries.
    var topics: Set<Name> = []
    var entries = [LagEntry](repeating: .absent, count: slotCount)

    /// Makes the empty chunk of a slot.
    init(containing slot: LagSlot) {
        interval = slot.interval
        number = slot.chunk
    }

    /// Where the chunk is in its history's ring. It replaces the chunk that was there.
    public var position: Int { LagRing.position(ofChunk: number) }

    /// The newest entry that is stored at or before an index; `unknown` if there is none.
    func newestEntry(through index: Int) -> LagEntry {
        entries[...index].last { $0 != .absent } ?? .unknown
    }

    // MARK: The stored format

    /// - Throws: if the name of a topic is too long for the format.
    public func encoded() throws(EncodeError) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.version)
        writer.writeVarlong(interval)
        writer.writeVarlong(number)
        try writer.writeArrayCount(topics.count, compact: true)
        for topic in topics.sorted() { try writer.write(topic.text, compact: true) }
        for entry in entries { writer.writeUnsignedVarint(entry.rawValue) }
        return writer.bytes
    }

    /// Reads a chunk. Bytes after it are ignored, so that a later release can add fields.
    ///
    /// - Throws: if the bytes are truncated or malformed.
    public init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard try cursor.int16() == Self.version else { throw .unsupportedVersion }
        interval = try cursor.varlong()
        number = try cursor.varlong()
        guard LagSlot.intervals.contains(interval), number >= 0 else { throw .invalidNumber }
        guard let topicCount = try cursor.arrayCount(compact: true, minimumElementSize: 1) else {
            throw .unexpectedNull
        }
        for _ in 0..<topicCount { topics.insert(Name(try cursor.string(compact: true))) }
        for index in entries.indices { entries[index] = LagEntry(rawValue: try cursor.unsignedVarint()) }
    }
}
