import MartletBytes
import MartletKafkaProtocol
import MartletNetworking

/// A request that waits to be sent, or for its response.
package struct OutgoingRequest {
    /// Bytes that belong at a position of the writer, and are sent without being copied there.
    package typealias Insertion = (position: Int, bytes: Slice)
    /// Writes the body in the version that was agreed with the broker, and returns what it has left out, in order.
    package typealias Encode = (_ writer: inout ByteWriter, _ version: Int16) throws(EncodeError) -> [Insertion]

    /// Two cases, because wrapping one kind of closure in the other would cost an allocation for each request.
    private enum Body {
        case whole((inout ByteWriter, Int16) throws(EncodeError) -> Void)
        case withInsertions(Encode)
    }

    package let apiKey: ApiKey
    /// The versions that the sender can write and read, without gaps.
    package let versions: ClosedRange<Int16>
    /// False only for a produce request without acknowledgement.
    package let expectsResponse: Bool
    package let deadline: MonotonicTime
    /// For how long the request lets the broker wait before it responds, as a fetch does.
    package var maximumWait = Interval.zero
    /// The sender's note of why it chose this broker, for `BrokerConnection.abandonRequests`.
    package var route: (any RequestRoute)?
    private let body: Body
    /// Called once.
    package let complete: (Result<ReceivedResponse, RequestError>) -> Void

    package init(
        apiKey: ApiKey, versions: ClosedRange<Int16>, expectsResponse: Bool, deadline: MonotonicTime,
        encode: @escaping Encode,
        complete: @escaping (Result<ReceivedResponse, RequestError>) -> Void
    ) {
        self.apiKey = apiKey
        self.versions = versions
        self.expectsResponse = expectsResponse
        self.deadline = deadline
        body = .withInsertions(encode)
        self.complete = complete
    }

    /// What takes the place of a sent request that was abandoned, so that its response is recognized and dropped.
    var placeholder: OutgoingRequest {
        var placeholder = OutgoingRequest(
            apiKey: apiKey, versions: versions, deadline: deadline, encode: { _, _ in }, complete: { _ in })
        placeholder.maximumWait = maximumWait
        return placeholder
    }

    /// Writes the body, as `Encode` describes.
    func encode(_ writer: inout ByteWriter, _ version: Int16) throws(EncodeError) -> [Insertion] {
        switch body {
        case .whole(let write):
            try write(&writer, version)
            return []
        case .withInsertions(let write): return try write(&writer, version)
        }
    }
}

extension OutgoingRequest {
    /// A request that gets a response, and writes all of its body.
    package init(
        apiKey: ApiKey, versions: ClosedRange<Int16>, deadline: MonotonicTime,
        encode: @escaping (_ writer: inout ByteWriter, _ version: Int16) throws(EncodeError) -> Void,
        complete: @escaping (Result<ReceivedResponse, RequestError>) -> Void
    ) {
        self.apiKey = apiKey
        self.versions = versions
        expectsResponse = true
        self.deadline = deadline
        body = .whole(encode)
        self.complete = complete
    }
}

/// The body of a response. The bytes are valid, and may be changed, until the end of the tick.
package struct ReceivedResponse {
    package let version: Int16
    package let mutableBody: UnsafeMutableRawBufferPointer

    package var body: UnsafeRawBufferPointer { UnsafeRawBufferPointer(mutableBody) }
}

/// Why a sender has chosen the broker of a request. A connection only keeps it, since the reasons belong to the layer above.
package protocol RequestRoute {}
