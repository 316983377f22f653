import MartletBytes
import MartletKafkaProtocol

/// One request, as its handler receives it.
package struct Request {
    private let head: RequestHead
    package let key: ApiKey
    /// The bytes after the header. They lie in the frame, may be changed in place, and are valid until the end of the
    /// tick.
    package let body: UnsafeMutableRawBufferPointer
    /// The position of this request among those of its connection.
    package let number: UInt64

    init(head: RequestHead, key: ApiKey, body: UnsafeMutableRawBufferPointer, number: UInt64) {
        self.head = head
        self.key = key
        self.body = body
        self.number = number
    }

    var version: Int16 { head.version }
    var reply: Reply { Reply(key: key, version: head.version, correlationID: head.correlationID) }

    /// The client ID. It is read from the frame, so it is available only while the handler runs.
    package var clientID: String { head.clientID }
}
