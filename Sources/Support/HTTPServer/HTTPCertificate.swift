import CMartletMicrohttpd

/// What a server shows to its clients by TLS.
public final class HTTPCertificate: Sendable {
    /// Is asked for each new connection, on the server's thread.
    public typealias Source = @Sendable () -> HTTPCertificate

    /// The library's pointer. What it points to never changes.
    private let address: Int

    /// - Throws: if the libraries cannot be loaded, or GnuTLS rejects the certificate or the key.
    public init(chainPEM: String, keyPEM: String) throws(HTTPServerError) {
        try HTTPServer.loadLibrary()
        guard let pointer = martlet_http_read_certificate(chainPEM, keyPEM) else {
            throw HTTPServerError(description: "GnuTLS cannot use the certificate or its key")
        }
        address = Int(bitPattern: pointer)
    }

    deinit { martlet_http_free_certificate(OpaquePointer(bitPattern: address)) }

    /// The certificate has to be kept until the connection is closed.
    func show(on connection: LibraryConnection) {
        martlet_http_show_certificate(connection.pointer, OpaquePointer(bitPattern: address))
    }
}
