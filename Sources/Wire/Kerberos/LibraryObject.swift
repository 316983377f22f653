import CMartletKerberos

/// Owns an acceptor or a ticket of the C library. Neither changes, and any number of threads may use one at a time.
final class LibraryObject: @unchecked Sendable {
    let pointer: OpaquePointer
    private let free: (OpaquePointer?) -> Void

    init(_ pointer: OpaquePointer, free: @escaping (OpaquePointer?) -> Void) {
        self.pointer = pointer
        self.free = free
    }

    deinit { free(pointer) }
}

extension martlet_krb5_buffer {
    /// Returns the bytes, and frees the library's memory.
    mutating func take() -> [UInt8] {
        let copy = Array(UnsafeRawBufferPointer(start: bytes, count: bytes == nil ? 0 : count))
        martlet_krb5_buffer_free(&self)
        return copy
    }
}

extension String? {
    /// Calls `body` with the text, or with NULL.
    func withCStringOrNull<Result>(_ body: (UnsafePointer<CChar>?) -> Result) -> Result {
        guard let text = self else { return body(nil) }
        return text.withCString { body($0) }
    }
}
