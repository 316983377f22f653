import Bytes

/// Converts Martlet's own requests and responses from and to the form in which they were sent before they had API keys: Kafka's
/// Envelope with private tags (`Protocol/58-Envelope.message`). Brokers and commands of both kinds work together during an upgrade.
public enum LegacyEnvelope {
    private static let commandTag: UInt32 = 10_000
    private static let errorMessageTag: UInt32 = 10_000
    private static let mirrorsTag: UInt32 = 10_001
    /// A compact null, a compact empty array or byte string, and the end of a structure without tagged fields.
    private static let (null, empty, noTags): (UInt8, UInt8, UInt8) = (0, 1, 0)

    /// Whether an API is old enough to have this form.
    public static func carries(_ key: ApiKey) -> Bool { key == .manageMirrors || key == .forwardSchema }

    // MARK: For a broker

    /// Finds the request in the body of an envelope. It decodes and allocates nothing, so the handler can check the right first.
    ///
    /// - Returns: the request's API, and its body, which lies in `envelope` and may have overwritten the rest of it.
    /// - Throws: if the envelope is malformed, or has more than one command.
    public static func unwrapRequest(
        _ envelope: UnsafeMutableRawBufferPointer
    ) throws(DecodeError) -> (key: ApiKey, body: UnsafeMutableRawBufferPointer) {
        var cursor = ByteCursor(UnsafeRawBufferPointer(envelope))
        try cursor.skip(try cursor.bytesLength(compact: true) ?? 0)
        let endOfData = envelope.count - cursor.remaining
        for _ in 0..<2 { try cursor.skip(try cursor.bytesLength(compact: true) ?? 0) }
        var (command, isFirst): (UnsafeRawBufferPointer?, Bool) = (nil, true)
        try cursor.taggedFields { (tag, field) throws(DecodeError) in
            guard tag == commandTag else { return false }
            guard exchange(&isFirst, with: false) else { throw .invalidTaggedField }
            if try field.int8() >= 0 { command = try field.take(field.remaining) }
            return true
        }
        if let command { return (.manageMirrors, UnsafeMutableRawBufferPointer(mutating: command)) }
        // A ForwardSchemaRequest ends where the envelope has its principal.
        envelope[endOfData] = noTags
        return (.forwardSchema, UnsafeMutableRawBufferPointer(rebasing: envelope[...endOfData]))
    }

    /// Rewrites the response that `writer` has from `start` on as the response to an envelope.
    public static func wrapResponse(of key: ApiKey, in writer: inout ByteWriter, from start: Int) {
        // That of ForwardSchema has the same layout.
        guard key == .manageMirrors else { return }
        let response = writer.withUnsafeBytes { Array($0[start...]) }
        writer.truncate(to: start)
        response.withUnsafeBytes { response in
            var cursor = ByteCursor(UnsafeRawBufferPointer(rebasing: response[2...]))
            guard (try? cursor.skip(try cursor.bytesLength(compact: true) ?? 0)) != nil else {
                preconditionFailure("a response that was just written can be read")
            }
            let mirrors = response.count - cursor.remaining
            writer.write(null)
            writer.write(UnsafeRawBufferPointer(rebasing: response[..<2]))
            writer.writeUnsignedVarint(2)
            write(tag: errorMessageTag, UnsafeRawBufferPointer(rebasing: response[2..<mirrors]), to: &writer)
            write(tag: mirrorsTag, UnsafeRawBufferPointer(rebasing: response[mirrors...].dropLast()), to: &writer)
        }
    }

    // MARK: For a client of an earlier broker

    /// Rewrites the request that `writer` has from `start` on as the body of an envelope.
    public static func wrapRequest(of key: ApiKey, in writer: inout ByteWriter, from start: Int) {
        guard key == .manageMirrors else {
            // The request's empty tagged fields are the null principal. The client's address and the tagged fields follow.
            return [empty, noTags].withUnsafeBytes { writer.write($0) }
        }
        let command = [1] + writer.withUnsafeBytes { Array($0[start...]) }
        writer.truncate(to: start)
        [empty, null, empty].withUnsafeBytes { writer.write($0) }
        writer.writeUnsignedVarint(1)
        command.withUnsafeBytes { write(tag: commandTag, $0, to: &writer) }
    }

    /// Returns the body of the response that an envelope's response stands for.
    ///
    /// - Throws: if it is malformed.
    public static func unwrapResponse(of key: ApiKey, _ envelope: UnsafeRawBufferPointer) throws(DecodeError) -> [UInt8]
    {
        guard key == .manageMirrors else { return Array(envelope) }
        var cursor = ByteCursor(envelope)
        try cursor.skip(try cursor.bytesLength(compact: true) ?? 0)
        let errorCode = Array(try cursor.take(2))
        var fields = [errorMessageTag: [null], mirrorsTag: [empty]]
        try cursor.taggedFields { (tag, field) throws(DecodeError) in
            guard fields[tag] != nil else { return false }
            fields[tag] = Array(try field.take(field.remaining))
            return true
        }
        return errorCode + fields.sorted { $0.key < $1.key }.flatMap(\.value) + [noTags]
    }

    private static func write(tag: UInt32, _ value: UnsafeRawBufferPointer, to writer: inout ByteWriter) {
        writer.writeUnsignedVarint(tag)
        writer.writeUnsignedVarint(UInt32(value.count))
        writer.write(value)
    }
}
