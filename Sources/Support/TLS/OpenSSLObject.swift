import CMartletOpenSSL

/// Why keys, certificates or settings cannot be used. It never contains a secret.
public struct TLSError: Error, Equatable, Sendable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }

    /// The problem, followed by OpenSSL's reason.
    static func last(_ problem: String) -> TLSError { TLSError("\(problem) (\(OpenSSL.popReason()))") }
}

/// Owns an object of OpenSSL. Only its creator changes it; after that OpenSSL lets any number of threads use it.
final class OpenSSLObject: @unchecked Sendable {
    let pointer: OpaquePointer
    private let free: (OpaquePointer?) -> Void

    init?(_ pointer: OpaquePointer?, free: @escaping (OpaquePointer?) -> Void) {
        guard let pointer else { return nil }
        self.pointer = pointer
        self.free = free
    }

    deinit { free(pointer) }
}

enum OpenSSL {
    /// Keeps OpenSSL from freeing its tables at the end of the process, when other threads may still use them, and from
    /// reading a configuration file that is meant for the system's version of it.
    static func prepare() { OPENSSL_init_ssl(UInt64(OPENSSL_INIT_NO_ATEXIT | OPENSSL_INIT_NO_LOAD_CONFIG), nil) }

    /// The first reason in this thread's queue of errors, which is emptied.
    static func popReason() -> String {
        defer { ERR_clear_error() }
        return ERR_reason_error_string(ERR_peek_error()).map { String(cString: $0) } ?? "no reason is known"
    }

    /// Lets `read` read the bytes from a BIO.
    static func reading<Result>(_ bytes: [UInt8], _ read: (OpaquePointer) -> Result?) -> Result? {
        ERR_clear_error()
        return bytes.withUnsafeBytes {
            guard let source = BIO_new_mem_buf($0.baseAddress, Int32(clamping: $0.count)) else { return nil }
            defer { BIO_free(source) }
            return read(source)
        }
    }

    /// What `write` writes to a BIO.
    static func text(_ write: (OpaquePointer?) -> Int32) -> String {
        let sink = BIO_new(BIO_s_mem())
        defer { BIO_free(sink) }
        guard write(sink) > 0 else { return "" }
        return String(unsafeUninitializedCapacity: BIO_ctrl_pending(sink)) {
            Int(max(BIO_read(sink, $0.baseAddress, Int32(clamping: $0.count)), 0))
        }
    }

    /// What `make` allocates, and whose length it returns.
    static func bytes(_ make: (inout UnsafeMutablePointer<UInt8>?) -> Int32) -> [UInt8]? {
        var start: UnsafeMutablePointer<UInt8>?
        let count = make(&start)
        defer { CRYPTO_free(start, nil, 0) }
        return count < 0 ? nil : Array(UnsafeBufferPointer(start: start, count: Int(count)))
    }

    /// The elements of a stack, which keeps them.
    static func elements(of stack: OpaquePointer?) -> [OpaquePointer] {
        (0..<max(OPENSSL_sk_num(stack), 0)).compactMap { OpaquePointer(OPENSSL_sk_value(stack, $0)) }
    }
}
