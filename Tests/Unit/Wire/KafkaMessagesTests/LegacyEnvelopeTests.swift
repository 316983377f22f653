import Bytes
import KafkaMessages
import KafkaProtocol
import Testing

/// The expected bytes are those that earlier versions write and read.
@Suite struct LegacyEnvelopeTests {
    private static let (tag10000, tag10001): ([UInt8], [UInt8]) = ([0x90, 0x4E], [0x91, 0x4E])
    private static let m = UInt8(ascii: "m")

    private func bytes(_ message: some KafkaMessage, _ wrap: (inout ByteWriter, Int) -> Void = { _, _ in }) throws
        -> [UInt8]
    {
        var writer = ByteWriter()
        writer.write(Int16(7))
        try message.encode(into: &writer, version: 0)
        wrap(&writer, 2)
        return writer.withUnsafeBytes { Array($0.dropFirst(2)) }
    }

    private func unwrapped<Request: KafkaRequest>(_ envelope: [UInt8], as _: Request.Type) throws -> Request {
        var envelope = envelope
        return try envelope.withUnsafeMutableBytes { envelope in
            let (key, body) = try LegacyEnvelope.unwrapRequest(envelope)
            #expect(key == Request.apiKey)
            var cursor = ByteCursor(UnsafeRawBufferPointer(body))
            return try Request(from: &cursor, version: 0)
        }
    }

    @Test func aCommandIsATaggedField() throws {
        var command = ManageMirrorsRequest()
        (command.action, command.name) = (3, "m")
        let envelope = try bytes(command) { LegacyEnvelope.wrapRequest(of: .manageMirrors, in: &$0, from: $1) }
        #expect(envelope == [1, 0, 1, 1] + Self.tag10000 + [8, 1, 3, 2, Self.m, 1, 1, 1, 0])
        #expect(try bytes(unwrapped(envelope, as: ManageMirrorsRequest.self)) == bytes(command))
    }

    @Test func aForwardedRequestIsTheData() throws {
        var request = ForwardSchemaRequest()
        request.requestData = [5, 6]
        let envelope = try bytes(request) { LegacyEnvelope.wrapRequest(of: .forwardSchema, in: &$0, from: $1) }
        #expect(envelope == [3, 5, 6, 0, 1, 0])
        #expect(try unwrapped(envelope, as: ForwardSchemaRequest.self).requestData == [5, 6])
        // Earlier brokers send an empty principal.
        #expect(try unwrapped([3, 5, 6, 1, 1, 0], as: ForwardSchemaRequest.self).requestData == [5, 6])
    }

    @Test func theMessageAndTheMirrorsAreTaggedFields() throws {
        var response = ManageMirrorsResponse()
        (response.errorCode, response.errorMessage) = (.invalidConfig, "m")
        let envelope = try bytes(response) { LegacyEnvelope.wrapResponse(of: .manageMirrors, in: &$0, from: $1) }
        let (message, mirrors): ([UInt8], [UInt8]) = (Self.tag10000 + [2, 2, Self.m], Self.tag10001 + [1, 1])
        #expect(envelope == [0, 0, 40, 2] + message + mirrors)
        #expect(
            try envelope.withUnsafeBytes { try LegacyEnvelope.unwrapResponse(of: .manageMirrors, $0) }
                == bytes(response))
        let withoutTags = try [UInt8](repeating: 0, count: 4).withUnsafeBytes {
            try LegacyEnvelope.unwrapResponse(of: .manageMirrors, $0)
        }
        #expect(try withoutTags == bytes(ManageMirrorsResponse()))
    }

    @Test func aSecondCommandIsRefused() {
        let command: [UInt8] = Self.tag10000 + [7, 1, 0, 1, 1, 1, 1, 0]
        #expect(throws: DecodeError.self) {
            try unwrapped([1, 0, 1, 2] + command + command, as: ManageMirrorsRequest.self)
        }
    }
}
