import MartletBytes
import MartletCollections
import MartletKafkaProtocol
import MartletNetworking

/// The protocol of one connection: versions are agreed first, then responses come in the order of their requests.
///
/// A pure machine. What it wants sent it appends to a writer, for `takeFrames`; which requests are over, and how, it returns.
struct RequestChannel {
    enum State: Equatable {
        /// Not open yet. Can become `negotiating`.
        case connecting
        /// ApiVersions was sent in this version. Can become `negotiating` with a lower one, or `ready`.
        case negotiating(version: Int16)
        /// Requests may be sent.
        case ready
    }

    /// The meaning of an incoming frame.
    enum Arrival {
        /// The response to this request.
        case response(OutgoingRequest, ReceivedResponse)
        /// Versions are agreed, or requested again: there is something to send. `refused` are the requests that cannot
        /// be sent.
        case negotiated(refused: [(OutgoingRequest, RequestError)])
        /// The peer does not speak the protocol; the connection is of no more use.
        case violation(String)
        /// The peer is not the expected broker, which this is.
        case misrouted(expected: BrokerIdentity)
    }

    private struct Pending {
        let correlationId: Int32
        let version: Int16
        var request: OutgoingRequest
    }

    /// The version for a connection that may reach any broker. A later one would cost a round trip with Kafka 4.3.
    static let firstApiVersionsVersion: Int16 = 4
    /// The first version that names the expected broker (KIP-1242).
    private static let identifyingApiVersionsVersion: Int16 = 5

    private(set) var state = State.connecting
    private let clientId: String
    private let expectedBroker: BrokerIdentity?
    private var supported: [Int16: ClosedRange<Int16>] = [:]
    private var pending = Deque<Pending>()
    private var waiting = Deque<OutgoingRequest>()
    private var withoutResponse: [OutgoingRequest] = []
    private var insertions: [OutgoingRequest.Insertion] = []
    /// That of the newest request. Ids wrap from 2³¹ − 1 to 0, because `LoginExchange` has a negative one.
    var lastCorrelationId = Int32.max

    init(clientId: String, expecting expectedBroker: BrokerIdentity? = nil) {
        self.clientId = clientId
        self.expectedBroker = expectedBroker
    }

    /// The number of incomplete requests, sent or not.
    var load: Int { pending.count + waiting.count }

    /// The incomplete requests. All of them were sent if the state is `ready`, and none otherwise.
    var requests: [OutgoingRequest] {
        (0..<pending.count).map { pending[$0].request } + (0..<waiting.count).map { waiting[$0] }
    }

    /// For how long the broker may hold back its next response.
    var maximumWait: Interval { pending.first?.request.maximumWait ?? .zero }

    /// The versions of a request that both sides speak; nil when there is none, or nothing is agreed yet.
    private func commonVersions(_ apiKey: ApiKey, _ own: ClosedRange<Int16>) -> ClosedRange<Int16>? {
        guard let theirs = supported[apiKey.rawValue] else { return nil }
        let lower = max(own.lowerBound, theirs.lowerBound)
        let upper = min(own.upperBound, theirs.upperBound)
        return lower <= upper ? lower...upper : nil
    }

    /// The connection is open: requests the broker's versions.
    mutating func opened(into writer: inout ByteWriter) {
        precondition(state == .connecting, "a connection opens once")
        negotiate(
            expectedBroker == nil ? Self.firstApiVersionsVersion : Self.identifyingApiVersionsVersion, into: &writer)
    }

    /// Sends a request, or keeps it until versions are agreed.
    ///
    /// - Returns: an error when it cannot be sent to this broker.
    mutating func send(_ request: OutgoingRequest, into writer: inout ByteWriter) -> RequestError? {
        guard state == .ready else {
            waiting.append(request)
            return nil
        }
        return write(request, into: &writer)
    }

    mutating func received(_ frame: UnsafeMutableRawBufferPointer, into writer: inout ByteWriter) -> Arrival {
        var cursor = ByteCursor(UnsafeRawBufferPointer(frame))
        do {
            if case .negotiating(let version) = state {
                return try negotiationReceived(&cursor, version: version, into: &writer)
            }
            guard let oldest = pending.first else { return .violation("a response without a request") }
            let apiKey = oldest.request.apiKey
            let header = try ResponseHeader(
                from: &cursor, headerVersion: apiKey.responseHeaderVersion(oldest.version))
            guard header.correlationId == oldest.correlationId else {
                return .violation("response \(header.correlationId) in place of \(oldest.correlationId)")
            }
            _ = pending.popFirst()
            let body = UnsafeMutableRawBufferPointer(rebasing: frame[(frame.count - cursor.remaining)...])
            return .response(oldest.request, ReceivedResponse(version: oldest.version, mutableBody: body))
        } catch {
            return .violation("a response that cannot be read")
        }
    }

    /// The bytes to send: those of the writer, with the requests' insertions in their places.
    mutating func takeFrames(_ writer: consuming ByteWriter) -> [Slice] {
        let written = writer.finish()
        var slices: [Slice] = []
        var start = 0
        for (position, bytes) in exchange(&insertions, with: []) {
            slices += [Slice(buffer: written, offset: start, count: position - start), bytes]
            start = position
        }
        slices.append(Slice(buffer: written, offset: start, count: written.count - start))
        return slices
    }

    /// Removes the requests that were written and will get no response.
    mutating func takeWithoutResponse() -> [OutgoingRequest] {
        defer { withoutResponse = [] }
        return withoutResponse
    }

    /// When the next request is over its time; nil when none is outstanding.
    var nextDeadline: MonotonicTime? {
        var earliest: MonotonicTime?
        for index in 0..<pending.count { earliest = min(earliest ?? .distantFuture, pending[index].request.deadline) }
        for index in 0..<waiting.count { earliest = min(earliest ?? .distantFuture, waiting[index].deadline) }
        return earliest
    }

    /// Whether a request that was sent is over its time. Its response may still come, and others behind it, so the connection
    /// is given up then.
    func isOverdue(_ now: MonotonicTime) -> Bool {
        (0..<pending.count).contains { pending[$0].request.deadline <= now }
    }

    /// Removes the unsent requests whose deadline has passed.
    mutating func takeExpired(_ now: MonotonicTime) -> [OutgoingRequest] { takeUnsent { $0.deadline <= now } }

    /// Takes out the chosen requests, in order. The responses to those that were sent will be dropped.
    mutating func abandon(where isChosen: (OutgoingRequest) -> Bool) -> (
        sent: [OutgoingRequest], unsent: [OutgoingRequest]
    ) {
        var sent: [OutgoingRequest] = []
        var rest = Deque<Pending>()
        while var entry = pending.popFirst() {
            if isChosen(entry.request) {
                sent.append(entry.request)
                entry.request = entry.request.placeholder
            }
            rest.append(entry)
        }
        pending = rest
        return (sent, takeUnsent(where: isChosen))
    }

    private mutating func takeUnsent(where isChosen: (OutgoingRequest) -> Bool) -> [OutgoingRequest] {
        var taken: [OutgoingRequest] = []
        var rest = Deque<OutgoingRequest>()
        while let request = waiting.popFirst() {
            if isChosen(request) { taken.append(request) } else { rest.append(request) }
        }
        waiting = rest
        return taken
    }

    /// The connection is gone: takes out every request, in order. The broker may have done what was sent.
    mutating func closed() -> (sent: [OutgoingRequest], unsent: [OutgoingRequest]) {
        var sent: [OutgoingRequest] = []
        var unsent: [OutgoingRequest] = []
        while let request = pending.popFirst()?.request { sent.append(request) }
        while let request = waiting.popFirst() { unsent.append(request) }
        state = .connecting
        supported = [:]
        return (sent, unsent)
    }
}

extension RequestChannel {
    private mutating func negotiate(_ version: Int16, into writer: inout ByteWriter) {
        state = .negotiating(version: version)
        let software = ClientSoftware(proof: expectedBroker?.proof)
        var request = ApiVersionsRequest(
            clientSoftwareName: software.name, clientSoftwareVersion: software.versionField)
        if let expectedBroker, version >= Self.identifyingApiVersionsVersion {
            request.clusterId = expectedBroker.clusterID
            request.nodeId = expectedBroker.nodeID
        }
        let start = beginFrame(&writer)
        do {
            try header(.apiVersions, version).encode(into: &writer)
            try request.encode(into: &writer, version: version)
        } catch {
            preconditionFailure("ApiVersions can be written in each of its versions")
        }
        endFrame(&writer, start)
    }

    private mutating func negotiationReceived(
        _ cursor: inout ByteCursor, version: Int16, into writer: inout ByteWriter
    ) throws(DecodeError) -> Arrival {
        let header = try ResponseHeader(from: &cursor, headerVersion: 0)
        guard header.correlationId == lastCorrelationId else { return .violation("a response out of turn") }
        // A broker that does not know the version says so in the format of version 0.
        var peek = cursor
        let isRefused = try peek.int16() == ErrorCode.unsupportedVersion.rawValue
        let response = try ApiVersionsResponse(from: &cursor, version: isRefused ? 0 : version)
        if isRefused {
            let theirs = response.apiKeys.first { $0.apiKey == ApiKey.apiVersions.rawValue }?.maxVersion ?? 0
            guard theirs >= 0, theirs < version else { return .violation("no version of ApiVersions in common") }
            negotiate(theirs, into: &writer)
            return .negotiated(refused: [])
        }
        if let expectedBroker, response.errorCode == .rebootstrapRequired {
            return .misrouted(expected: expectedBroker)
        }
        guard response.errorCode == .none else {
            return .violation("ApiVersions failed: \(response.errorCode)")
        }
        for range in response.apiKeys where range.minVersion <= range.maxVersion {
            supported[range.apiKey] = range.minVersion...range.maxVersion
        }
        state = .ready
        var refused: [(OutgoingRequest, RequestError)] = []
        while let request = waiting.popFirst() {
            if let error = write(request, into: &writer) { refused.append((request, error)) }
        }
        return .negotiated(refused: refused)
    }

    private mutating func write(_ request: OutgoingRequest, into writer: inout ByteWriter) -> RequestError? {
        guard let version = commonVersions(request.apiKey, request.versions)?.upperBound else {
            return RequestError(.unsupportedVersion, "the broker has no \(request.apiKey.name) that this side knows")
        }
        let start = beginFrame(&writer)
        let header = header(request.apiKey, version)
        do throws(EncodeError) {
            try header.encode(into: &writer)
            let omitted = try request.encode(&writer, version)
            endFrame(&writer, start, omittedBytes: omitted.reduce(0) { $0 + $1.bytes.count })
            insertions += omitted
        } catch {
            writer.truncate(to: start)
            return RequestError(
                .unsupportedVersion, "\(request.apiKey.name) \(version) cannot express the request: \(error)")
        }
        if request.expectsResponse {
            pending.append(Pending(correlationId: header.correlationId, version: version, request: request))
        } else {
            withoutResponse.append(request)
        }
        return nil
    }

    private mutating func header(_ apiKey: ApiKey, _ version: Int16) -> RequestHeader {
        lastCorrelationId = lastCorrelationId == .max ? 0 : lastCorrelationId + 1
        return RequestHeader(
            apiKey: apiKey, version: version, correlationId: lastCorrelationId, clientId: clientId)
    }

    private func beginFrame(_ writer: inout ByteWriter) -> Int {
        writer.write(Int32(0))
        return writer.count - 4
    }

    private func endFrame(_ writer: inout ByteWriter, _ start: Int, omittedBytes: Int = 0) {
        writer.overwrite(Int32(truncatingIfNeeded: writer.count - start - 4 + omittedBytes), at: start)
    }
}
