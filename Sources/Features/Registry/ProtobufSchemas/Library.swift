import CMartletProtobuf
import MartletSchemaCore

/// Has libprotobuf parse and link a schema in a process of its own, within these limits.
struct Compiler {
    var cpuMilliseconds: UInt32 = 5000
    var wallMilliseconds: UInt32 = 30_000
    var memoryBytes: UInt32 = 512 << 20
    var responseBytes: UInt32 = 32 << 20

    /// Gives `read` the response that martlet_protobuf.h describes. Its memory is freed afterwards.
    func compile<Value>(
        _ text: String, dependencies: [SchemaDependency], read: (UnsafeRawBufferPointer) throws(WireError) -> Value
    ) throws(SchemaError) -> Value {
        var request: [UInt8] = []
        for part in [text] + dependencies.flatMap({ [$0.name, $0.text] }) {
            request.appendVarint(part.utf8.count)
            request += part.utf8
        }
        let limits = martlet_protobuf_limits(
            cpu_milliseconds: cpuMilliseconds, wall_milliseconds: wallMilliseconds, memory_bytes: memoryBytes,
            response_bytes: responseBytes)
        var output = martlet_protobuf_output()
        let outcome = martlet_protobuf_compile(request, request.count, limits, &output)
        defer { martlet_protobuf_output_free(output) }
        guard outcome == MARTLET_PROTOBUF_COMPILED else {
            throw SchemaError(output.text, isTemporary: outcome == MARTLET_PROTOBUF_UNAVAILABLE)
        }
        do { return try read(output.buffer) } catch { throw SchemaError(error.problem) }
    }
}

/// Keeps libprotobuf's converter, which is not made for hostile input, out of a broker's process.
public enum ProtobufIsolation {
    /// Does not return if the process was started to convert messages. To be called first in `main`.
    public static func serveIfChild() { martlet_protobuf_convert_if_child() }

    /// Has `ProtobufSchema` decode and encode in child processes. For a program that calls `serveIfChild`, before it starts threads.
    public static func enable() { martlet_protobuf_isolate_conversions() }
}

/// Converts messages to and from JSON with libprotobuf. Until it is first used, it is only a copy of the descriptors.
///
/// It may be sent: the C++ side builds its types exactly once, and the library lets threads share them.
final class JSONConverter: @unchecked Sendable {
    private let handle: OpaquePointer?

    init(fileSet: UnsafeRawBufferPointer) {
        handle = martlet_protobuf_converter_new(fileSet.baseAddress, fileSet.count)
    }

    deinit { martlet_protobuf_converter_free(handle) }

    func json(of payload: [UInt8], as message: Message, withDefaults: Bool) throws(PayloadError) -> [UInt8] {
        try convert(payload, withDefaults ? MARTLET_PROTOBUF_TO_JSON_WITH_DEFAULTS : MARTLET_PROTOBUF_TO_JSON, message)
    }

    func payload(of json: [UInt8], as message: Message) throws(PayloadError) -> [UInt8] {
        try convert(json, MARTLET_PROTOBUF_FROM_JSON, message)
    }

    /// Bytes that two payloads share if they have the same fields, including the unknown ones.
    func comparableForm(of payload: [UInt8], as message: Message) throws(PayloadError) -> [UInt8] {
        try convert(payload, MARTLET_PROTOBUF_TO_COMPARABLE_FORM, message)
    }

    private func convert(
        _ input: [UInt8], _ direction: martlet_protobuf_direction, _ message: Message
    ) throws(PayloadError) -> [UInt8] {
        var output = martlet_protobuf_output()
        let isConverted = martlet_protobuf_convert(handle, direction, message.fullName, input, input.count, &output)
        defer { martlet_protobuf_output_free(output) }
        guard isConverted else { throw PayloadError("\(message.localName): \(output.text)") }
        return Array(output.buffer)
    }
}

extension martlet_protobuf_output {
    fileprivate var buffer: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: bytes, count: count) }
    fileprivate var text: String { String(decoding: buffer, as: UTF8.self) }
}

extension [UInt8] {
    mutating func appendVarint(_ value: Int) {
        var rest = UInt(bitPattern: value)
        while rest >= 0x80 {
            append(UInt8(rest & 0x7f) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }
}
