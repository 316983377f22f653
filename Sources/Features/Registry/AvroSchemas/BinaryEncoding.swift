import MartletSchemaCore

/// Why a value does not fit its type. It collects its place while it is thrown, so that success pays nothing for it.
struct ValueError: Error {
    let problem: String
    /// The innermost step comes first.
    private(set) var steps: [String] = []

    static let tooLarge = ValueError("the value is too large or too complex")

    init(_ problem: String) { self.problem = problem }

    static func deeper(than limit: Int) -> ValueError { ValueError("the value is nested more than \(limit) deep") }

    func inside(_ step: String) -> ValueError {
        var error = self
        error.steps.append(step)
        return error
    }

    func located(in graph: TypeGraph) -> PayloadError { PayloadError("\(graph.path(steps)): \(problem)") }
}

/// Reads the specification's "Binary Encoding".
struct BinaryReader {
    /// A run of the items of an array or a map.
    struct Block {
        let count: Int
        /// The position after the items, if the writer has announced their size.
        let end: Int?
    }

    private let payload: UnsafeRawBufferPointer
    private var emptyItems = 0
    private(set) var position = 0

    init(_ payload: UnsafeRawBufferPointer) { self.payload = payload }

    var remaining: Int { payload.count - position }

    func finish() throws(ValueError) {
        guard remaining == 0 else { throw ValueError("the value ends after \(position) of \(payload.count) bytes") }
    }

    mutating func long() throws(ValueError) -> Int {
        var zigzag: UInt64 = 0
        var shift: UInt64 = 0
        while position < payload.count {
            let byte = payload[position]
            position += 1
            guard shift < 63 || byte <= 1 else { throw ValueError("a number has more than 64 bits") }
            zigzag |= UInt64(byte & 0x7F) &<< shift
            if byte < 0x80 { return Int(zigzag >> 1) ^ -Int(zigzag & 1) }
            shift += 7
        }
        throw ValueError("expected a number, but the payload ends")
    }

    mutating func int() throws(ValueError) -> Int {
        let start = position
        let value = try long()
        guard position - start <= 5, Int32(exactly: value) != nil else {
            throw ValueError("an int has more than 32 bits")
        }
        return value
    }

    /// The position of an enum's symbol or of a union's branch.
    mutating func index(below count: Int, of what: StaticString) throws(ValueError) -> Int {
        let index = try int()
        guard index >= 0, index < count else {
            throw ValueError("expected the index of one of \(count) \(what), found \(index)")
        }
        return index
    }

    mutating func boolean() throws(ValueError) -> Bool {
        let byte = try readBytes(1)[0]
        guard byte <= 1 else { throw ValueError("expected 0 or 1 for a boolean, found \(byte)") }
        return byte == 1
    }

    mutating func littleEndian<Bits: FixedWidthInteger & BitwiseCopyable>() throws(ValueError) -> Bits {
        Bits(littleEndian: try readBytes(Bits.bitWidth / 8).loadUnaligned(as: Bits.self))
    }

    mutating func readBytes(_ count: Int) throws(ValueError) -> UnsafeRawBufferPointer {
        try requireCapacity(for: count)
        position += count
        return UnsafeRawBufferPointer(rebasing: payload[position - count..<position])
    }

    mutating func bytes() throws(ValueError) -> UnsafeRawBufferPointer { try readBytes(long()) }

    mutating func string() throws(ValueError) -> UnsafeRawBufferPointer {
        let bytes = try bytes()
        if bytes.reduce(0, |) < 0x80 { return bytes }
        let isDamaged = transcode(bytes.makeIterator(), from: UTF8.self, to: UTF8.self, stoppingOnError: true) { _ in }
        guard !isDamaged else { throw ValueError("a string is not UTF-8") }
        return bytes
    }

    /// The next block of an array or a map; nil after the last one.
    mutating func block() throws(ValueError) -> Block? {
        let count = try long()
        guard count < 0 else { return count == 0 ? nil : Block(count: count, end: nil) }
        let size = try long()
        try requireCapacity(for: size)
        return Block(count: Int(clamping: count.magnitude), end: position + size)
    }

    func finish(_ block: Block) throws(ValueError) {
        guard block.end ?? position == position else { throw ValueError("a block of items has the wrong size") }
    }

    /// Accounts for items that take no bytes, whose number the payload's size does not bound.
    mutating func countEmptyItems(_ count: Int) throws(ValueError) {
        guard count <= Limits.emptyItems - emptyItems else {
            throw ValueError("there are more than \(Limits.emptyItems) items that take no bytes")
        }
        emptyItems += count
    }

    private func requireCapacity(for count: Int) throws(ValueError) {
        guard count >= 0 else { throw ValueError("expected a length, found \(count)") }
        guard count <= remaining else { throw ValueError("expected \(count) more bytes, found \(remaining)") }
    }
}

extension [UInt8] {
    mutating func append(long value: Int) {
        var zigzag = UInt(bitPattern: (value << 1) ^ (value >> 63))
        while zigzag >= 0x80 {
            append(UInt8(truncatingIfNeeded: zigzag) | 0x80)
            zigzag >>= 7
        }
        append(UInt8(zigzag))
    }

    mutating func append(withLength bytes: some Collection<UInt8>) {
        append(long: bytes.count)
        append(contentsOf: bytes)
    }

    init(littleEndian bits: some FixedWidthInteger) { self = Swift.withUnsafeBytes(of: bits.littleEndian, Array.init) }
}
