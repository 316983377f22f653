import MartletBytes
import MartletKafkaProtocol

/// Writes the length and the header of a response. The length is filled in when the body is written.
struct ResponseFrame {
    private let start: Int

    /// Writes a placeholder for the length, and the header.
    init(_ reply: Reply, into output: inout ByteWriter) {
        start = output.count
        output.writeFields(atMost: 9) { fields in
            fields.write(Int32(0))
            fields.write(reply.correlationID)
            // No tagged fields.
            if reply.key.responseHeaderVersion(reply.version) >= 1 { fields.write(UInt8(0)) }
        }
    }

    /// Fills in the length.
    ///
    /// - Parameter elsewhere: bytes of the body that are not in `output`, because they go directly from a file to the
    ///   socket.
    func end(in output: inout ByteWriter, elsewhere: Int = 0) {
        output.overwrite(Int32(truncatingIfNeeded: output.count - start - 4 + elsewhere), at: start)
    }
}
