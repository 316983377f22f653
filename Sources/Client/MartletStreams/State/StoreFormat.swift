/// The keys of a store, which are also those of its changelog. The first byte is the kind.
enum StoreKey {
    private enum Kind: UInt8 {
        /// An application's key follows.
        case plain = 0
        /// The store's stream time and watermark. Nothing follows.
        case streamTime = 1
        /// The start of a window in 8 bytes, and an application's key.
        case window = 2
        /// The start of a window and a record's number in it, in 8 bytes each, and an application's key.
        case windowRecord = 3
        /// The bound and the level of a page of a `Timeline`, in 8 bytes each, and an application's key.
        case page = 4
        /// The `StoreSignature`. Nothing follows.
        case signature = 5
        /// The number of a table's join, in 8 bytes.
        case joinProgress = 6
        /// The sender's partition and the offset of a record in a `ReorderBuffer`, in 8 bytes each.
        case waitingRecord = 7
        /// The last record that a `ReorderBuffer` has read. Nothing follows.
        case lastRead = 8
        /// An `UnfinishedRecord`. The name of its topic follows.
        case unfinishedRecord = 9
    }

    static let streamTime = [Kind.streamTime.rawValue]
    static let signature = [Kind.signature.rawValue]
    static let lastRead = [Kind.lastRead.rawValue]

    static func plain(_ key: [UInt8]) -> [UInt8] { make(.plain, key: key) }

    static func window(start: Int64, key: [UInt8]) -> [UInt8] { make(.window, first: start, key: key) }

    static func windowRecord(start: Int64, number: Int64, key: [UInt8]) -> [UInt8] {
        make(.windowRecord, first: start, second: number, key: key)
    }

    static func page(bound: Int64, level: Int64, key: [UInt8]) -> [UInt8] {
        make(.page, first: bound, second: level, key: key)
    }

    static func joinProgress(number: Int) -> [UInt8] { make(.joinProgress, first: Int64(number), key: []) }

    static func waitingRecord(sender: Int64, offset: Int64) -> [UInt8] {
        make(.waitingRecord, first: sender, second: offset, key: [])
    }

    static func unfinishedRecord(topic: String) -> [UInt8] { make(.unfinishedRecord, key: Array(topic.utf8)) }

    static func hasApplicationKey(_ bytes: [UInt8]) -> Bool {
        [.plain, .window, .windowRecord, .page].contains(bytes.first.flatMap(Kind.init))
    }

    /// Splits a key into its window's start, which is 0 if it has none, and the application's key.
    static func parse(_ bytes: [UInt8]) throws(StreamsError) -> (start: Int64, key: [UInt8]) {
        var reader = StoreReader(bytes)
        let kind = Kind(rawValue: try reader.bytes(count: 1)[0])
        let start = kind == .plain ? 0 : try reader.integer()
        if kind == .windowRecord || kind == .page { _ = try reader.integer() }
        return (start: start, key: reader.rest)
    }

    private static func make(_ kind: Kind, first: Int64? = nil, second: Int64? = nil, key: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(key.count + (second == nil ? 9 : 17))
        bytes.append(kind.rawValue)
        if let first { bytes.append(integer: first) }
        if let second { bytes.append(integer: second) }
        bytes.append(contentsOf: key)
        return bytes
    }
}

/// In a changelog, an entry is the byte 0 and its value, or the byte 1, its due time in 8 bytes, and its value.
extension Entry {
    var changelogValue: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(value.count + 9)
        bytes.append(dueTime == nil ? 0 : 1)
        if let dueTime { bytes.append(integer: dueTime) }
        bytes.append(contentsOf: value)
        return bytes
    }

    init(changelogValue: [UInt8]) throws(StreamsError) {
        var reader = StoreReader(changelogValue)
        let kind = try reader.bytes(count: 1)[0]
        guard kind <= 1 else { throw StoreReader.malformed }
        let dueTime = kind == 1 ? try reader.integer() : nil
        self.init(value: reader.rest, dueTime: dueTime)
    }

    /// An entry whose value is one number.
    init(integer: Int64, dueTime: Int64? = nil) {
        self.init(value: [], dueTime: dueTime)
        value.append(integer: integer)
    }

    func integer() throws(StreamsError) -> Int64 {
        var reader = StoreReader(value)
        return try reader.integer()
    }
}

/// How far a store's operator has come, in milliseconds since 1970. Both times start at -1.
struct StoreTimes: Equatable {
    var streamTime: Int64 = -1
    var watermark: Int64 = -1
}

/// Their entry has the stream time, and how far the watermark is behind it. Earlier versions know only the first number.
extension StoreTimes {
    var entry: Entry {
        var entry = Entry(integer: streamTime)
        entry.value.append(integer: streamTime - watermark)
        return entry
    }

    init(entry: Entry) throws(StreamsError) {
        var reader = StoreReader(entry.value)
        let streamTime = try reader.integer()
        let distance = reader.isAtEnd ? 0 : try reader.integer()
        self.init(streamTime: streamTime, watermark: streamTime - distance)
    }
}

extension [UInt8] {
    /// Appends 8 bytes, the most significant first.
    mutating func append(integer: Int64) { Swift.withUnsafeBytes(of: integer.bigEndian) { append(contentsOf: $0) } }

    /// Appends one more than the length, and the bytes. Nil is the number 0.
    mutating func append(field: [UInt8]?) {
        append(integer: field.map { Int64($0.count) + 1 } ?? 0)
        append(contentsOf: field ?? [])
    }
}

/// Reads what the operators have stored.
struct StoreReader {
    static let malformed = StreamsError(.incompatibleTopic, "a store has an entry that its operator has not written")

    private var remaining: ArraySlice<UInt8>

    init(_ bytes: [UInt8]) { remaining = bytes[...] }

    var isAtEnd: Bool { remaining.isEmpty }
    var rest: [UInt8] { Array(remaining) }

    /// Reads a time, a count or a length. The limit keeps sums of them from overflowing.
    mutating func integer() throws(StreamsError) -> Int64 {
        guard remaining.count >= 8 else { throw Self.malformed }
        let number = Int64(bigEndian: remaining.withUnsafeBytes { $0.loadUnaligned(as: Int64.self) })
        guard (0..<1 << 60).contains(number) else { throw Self.malformed }
        remaining.removeFirst(8)
        return number
    }

    mutating func field() throws(StreamsError) -> [UInt8]? {
        let length = Int(try integer()) - 1
        return length < 0 ? nil : try bytes(count: length)
    }

    mutating func bytes(count: Int) throws(StreamsError) -> [UInt8] {
        guard remaining.count >= count else { throw Self.malformed }
        defer { remaining.removeFirst(count) }
        return Array(remaining.prefix(count))
    }
}
