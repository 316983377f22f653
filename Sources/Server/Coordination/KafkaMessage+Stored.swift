public import MartletBytes
public import MartletKafkaProtocol

/// Keys and values as Kafka's coordinators store them: a message behind 16 bits, which are the type of a key or the
/// version of a value.
extension KafkaMessage {
    /// - Throws: `EncodeError` if the message cannot be encoded in this version.
    @inlinable public func stored(behind prefix: Int16, version: Int16) throws(EncodeError) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(prefix)
        try encode(into: &writer, version: version)
        return writer.bytes
    }

    /// Reads a value; nil if it is malformed.
    public init?(stored bytes: [UInt8]) {
        guard let value = bytes.withUnsafeBytes({ try? Self(storedValue: ByteCursor($0)) }) else { return nil }
        self = value
    }

    /// Reads a value; nil for a record without one.
    ///
    /// - Throws: `DecodeError` if the value is truncated or malformed.
    @inlinable public init?(storedValue value: ByteCursor?) throws(DecodeError) {
        guard var value else { return nil }
        let version = try value.int16()
        try self.init(from: &value, version: version)
    }
}
