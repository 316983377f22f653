/// Appends big-endian values to memory that grows as it fills.
public struct ByteWriter: ~Copyable {
    @usableFromInline var base: UnsafeMutableRawPointer
    /// Bytes that fit before the memory has to grow.
    public internal(set) var capacity: Int

    @usableFromInline var length: Int

    /// Bytes written so far.
    @inlinable public var count: Int { length }

    public init(capacity: Int = 256) {
        let space = max(capacity, 16)
        base = UnsafeMutableRawPointer.allocate(byteCount: space, alignment: 16)
        self.capacity = space
        length = 0
    }

    deinit { base.deallocate() }

    /// Makes space for `extra` more bytes.
    @inlinable
    public mutating func reserve(_ extra: Int) {
        if extra > capacity - length { grow(extra) }
    }

    @usableFromInline
    mutating func grow(_ extra: Int) {
        let wanted = max(capacity * 2, length + extra)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: wanted, alignment: 16)
        larger.copyMemory(from: base, byteCount: length)
        base.deallocate()
        base = larger
        capacity = wanted
    }

    @inlinable
    mutating func store<Value: FixedWidthInteger & BitwiseCopyable>(_ value: Value) {
        reserve(MemoryLayout<Value>.size)
        (base + length).storeBytes(of: value.bigEndian, as: Value.self)
        length += MemoryLayout<Value>.size
    }

    @inlinable public mutating func write(_ value: Int8) { store(value) }
    @inlinable public mutating func write(_ value: UInt8) { store(value) }
    @inlinable public mutating func write(_ value: Int16) { store(value) }
    @inlinable public mutating func write(_ value: UInt16) { store(value) }
    @inlinable public mutating func write(_ value: Int32) { store(value) }
    @inlinable public mutating func write(_ value: UInt32) { store(value) }
    @inlinable public mutating func write(_ value: Int64) { store(value) }
    @inlinable public mutating func write(_ value: UInt64) { store(value) }
    @inlinable public mutating func write(_ value: Double) { store(value.bitPattern) }
    @inlinable public mutating func write(_ value: Bool) { store(value ? UInt8(1) : UInt8(0)) }

    @inlinable
    public mutating func write(_ value: UUID) {
        store(value.high)
        store(value.low)
    }

    @inlinable
    public mutating func write(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress, bytes.count > 0 else { return }
        reserve(bytes.count)
        (base + length).copyMemory(from: source, byteCount: bytes.count)
        length += bytes.count
    }

    public mutating func write(_ bytes: [UInt8]) { bytes.withUnsafeBytes { write($0) } }

    public mutating func write(_ slice: Slice) { slice.withUnsafeBytes { write($0) } }

    /// Lets `body` write up to `limit` bytes behind those written so far; it returns how many it wrote.
    ///
    /// - Throws: what `body` throws.
    @inlinable
    public mutating func append<Failure: Error>(
        atMost limit: Int, _ body: (UnsafeMutableRawBufferPointer) throws(Failure) -> Int
    ) throws(Failure) {
        precondition(limit >= 0, "a negative capacity")
        reserve(limit)
        let written = try body(UnsafeMutableRawBufferPointer(start: base + length, count: limit))
        precondition(written >= 0 && written <= limit, "more written than there was space")
        length += written
    }

    /// Writes several values of fixed sizes, of at most `limit` bytes together, and makes space for them only once.
    @inlinable
    public mutating func writeFields(atMost limit: Int, _ body: (inout FieldWriter) -> Void) {
        reserve(limit)
        var fields = FieldWriter(next: base + length, end: base + length + limit)
        body(&fields)
        length = fields.next - base
    }

    /// Writes over four bytes that were written before, a length for instance.
    @inlinable
    public mutating func overwrite(_ value: Int32, at position: Int) {
        precondition(position >= 0 && position + 4 <= length, "overwrite past what was written")
        (base + position).storeBytes(of: value.bigEndian, as: Int32.self)
    }

    /// Forgets what was written from `position` on.
    @inlinable
    public mutating func truncate(to position: Int) {
        precondition(position >= 0 && position <= length, "truncate past what was written")
        length = position
    }

    /// The bytes written, valid until the next write.
    ///
    /// - Throws: what `body` throws.
    @inlinable
    public func withUnsafeBytes<Result, Failure: Error>(
        _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try body(UnsafeRawBufferPointer(start: base, count: length))
    }

    /// The bytes written, to be changed in place (a checksum over what stands there, for instance).
    ///
    /// - Throws: what `body` throws.
    @inlinable
    public mutating func withUnsafeMutableBytes<Result, Failure: Error>(
        _ body: (UnsafeMutableRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try body(UnsafeMutableRawBufferPointer(start: base, count: length))
    }

    /// A copy of the bytes written.
    public var bytes: [UInt8] { withUnsafeBytes { [UInt8]($0) } }

    /// The bytes written, without a copy, as an immutable buffer that can be shared.
    public consuming func finish() -> Buffer {
        let buffer = Buffer(adopting: base, count: length)
        discard self
        return buffer
    }
}

/// Writes big-endian values of fixed sizes where there is space for them.
public struct FieldWriter {
    @usableFromInline var next: UnsafeMutableRawPointer
    @usableFromInline let end: UnsafeMutableRawPointer

    @usableFromInline
    init(next: UnsafeMutableRawPointer, end: UnsafeMutableRawPointer) {
        self.next = next
        self.end = end
    }

    @inlinable
    public mutating func write<Value: FixedWidthInteger & BitwiseCopyable>(_ value: Value) {
        precondition(end - next >= MemoryLayout<Value>.size, "more fields than there is space for")
        next.storeBytes(of: value.bigEndian, as: Value.self)
        next += MemoryLayout<Value>.size
    }
}
