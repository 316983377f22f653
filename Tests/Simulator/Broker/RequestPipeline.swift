import MartletBytes
import MartletKafkaProtocol
import MartletModelSupport

/// A request of a client, and what the client wants with the response.
struct ClientRequest<Purpose: Sendable>: Sendable {
    let key: ApiKey
    let version: Int16
    let body: [UInt8]
    let purpose: Purpose
    /// False only for a produce without acknowledgement.
    var expectsResponse = true

    init(_ key: ApiKey, version: Int16, _ purpose: Purpose, _ body: (inout ByteWriter) throws -> Void) rethrows {
        self.key = key
        self.version = version
        self.purpose = purpose
        var writer = ByteWriter()
        try body(&writer)
        self.body = writer.bytes
    }

    init<Request: KafkaRequest>(_ request: Request, version: Int16, _ purpose: Purpose) throws {
        try self.init(Request.apiKey, version: version, purpose) { try request.encode(into: &$0, version: version) }
    }
}

/// The requests of one connection that have no response yet. Responses come in the order of the requests, each with the number of
/// its request, and one for each.
struct RequestPipeline<Purpose: Sendable> {
    private var outstanding: [(correlationID: Int32, request: ClientRequest<Purpose>)] = []
    private var nextCorrelationID: Int32 = 0

    var count: Int { outstanding.count }

    /// The whole frame of a request, which is sent next.
    mutating func frame(_ request: ClientRequest<Purpose>) throws -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Int32(0))
        let header = RequestHeader(
            apiKey: request.key, version: request.version, correlationId: nextCorrelationID, clientId: "simulated")
        try header.encode(into: &writer)
        writer.write(request.body)
        writer.overwrite(Int32(writer.count - 4), at: 0)
        if request.expectsResponse { outstanding.append((nextCorrelationID, request)) }
        nextCorrelationID += 1
        return writer.bytes
    }

    /// The request that a frame responds to, and the body of the response.
    mutating func received(
        _ frame: UnsafeRawBufferPointer
    ) throws -> (request: ClientRequest<Purpose>, body: UnsafeRawBufferPointer) {
        guard !outstanding.isEmpty else { throw ModelFailure("order: a response without a request") }
        let (correlationID, request) = outstanding.removeFirst()
        var cursor = ByteCursor(frame)
        let version = request.key.responseHeaderVersion(request.version)
        let header = try ResponseHeader(from: &cursor, headerVersion: version)
        guard header.correlationId == correlationID else {
            throw ModelFailure(
                "order: response \(header.correlationId) came in place of response \(correlationID) to \(request.key)")
        }
        return (request, cursor.rest)
    }

    /// The connection has ended: takes out what gets no response any more.
    mutating func end() -> [Purpose] {
        defer { outstanding = [] }
        return outstanding.map(\.request.purpose)
    }
}
