import CMartletMicrohttpd
import MartletRuntime

/// A connection of the library. Any thread may have the value, but its functions have rules of their own.
struct LibraryConnection: Sendable, Hashable {
    /// The library's pointer to the connection. It is stored as a number, so that the thread that has the response can
    /// resume the connection.
    private let address: Int

    init(_ pointer: OpaquePointer) { address = Int(bitPattern: pointer) }

    var pointer: OpaquePointer? { OpaquePointer(bitPattern: address) }

    /// Takes the connection out of the library's loop. Call it only on the library's thread, within a callback for this
    /// connection.
    func suspend() { martlet_http_suspend(pointer) }

    /// Puts the connection back into the library's loop. Call it once after each `suspend`, from any thread.
    func resume() { martlet_http_resume(pointer) }

    var isSecure: Bool { martlet_http_is_secure(pointer) }

    var descriptor: Int32 { martlet_http_descriptor(pointer) }

    var peer: SocketAddress? { SocketAddress.peer(of: descriptor) }

    /// The header lines of the request that is being read.
    var headers: HTTPHeaders {
        var headers = HTTPHeaders()
        withUnsafeMutablePointer(to: &headers) { context in
            martlet_http_headers(pointer, context) { context, name, value in
                guard let context, let name, let value else { return }
                context.assumingMemoryBound(to: HTTPHeaders.self).pointee.add(
                    String(cString: name), String(cString: value))
            }
        }
        return headers
    }
}
