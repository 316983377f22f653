/// Owns byte strings at fixed addresses, so that a `Value` can point to them without counting references.
final class ByteArena {
    private var buffers: [UnsafeMutableRawBufferPointer] = []

    deinit { removeAll() }

    /// Returns a copy that is valid until `removeAll`.
    func copy(_ bytes: some Collection<UInt8>) -> UnsafeRawBufferPointer {
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 1)
        buffer.copyBytes(from: bytes)
        buffers.append(buffer)
        return UnsafeRawBufferPointer(buffer)
    }

    var count: Int { buffers.count }

    /// Frees all copies but the first `keptCount`.
    func removeAll(keepingFirst keptCount: Int = 0) {
        while buffers.count > keptCount { buffers.removeLast().deallocate() }
    }
}
