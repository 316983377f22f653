import MartletBytes
import MartletKafkaProtocol

/// The header of one request, read without allocating: the client ID remains in the frame.
package struct RequestHead {
    let apiKey: Int16
    let version: Int16
    let correlationID: Int32
    private let clientIDBytes: UnsafeRawBufferPointer

    /// Reads the fields that all header versions have. The dispatcher skips the tagged fields of newer headers once it
    /// knows that the API and its version are served.
    init(from cursor: inout ByteCursor) throws(DecodeError) {
        apiKey = try cursor.int16()
        version = try cursor.int16()
        correlationID = try cursor.int32()
        let length = try cursor.stringLength(compact: false) ?? 0
        clientIDBytes = try cursor.take(length)
    }

    /// The client id; empty for null, as in Kafka. Valid only as long as the frame.
    var clientID: String { String(decoding: clientIDBytes, as: UTF8.self) }
}
