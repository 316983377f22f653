import MartletBytes
import MartletKafkaProtocol
import MartletRuntime

/// Passes each request to the handler of its API.
final class RequestDispatcher: RequestServer {
    private let shard: ShardContext
    private let dispatch: DispatchTable

    init(_ shard: ShardContext) {
        self.shard = shard
        dispatch = shard.dispatch
    }

    func serve(
        _ head: RequestHead, cursor: inout ByteCursor, frame: UnsafeMutableRawBufferPointer,
        session: ClientSession
    ) {
        serve(head, cursor: &cursor, frame: frame, session: session, isMeasured: true)
    }

    /// Calls the request's handler, or closes the connection if the request is not served or is malformed.
    ///
    /// - Parameter isMeasured: whether the request counts for the client's quotas.
    @inline(__always)
    func serve(
        _ head: RequestHead, cursor: inout ByteCursor, frame: UnsafeMutableRawBufferPointer,
        session: ClientSession, isMeasured: Bool
    ) {
        if session.peerKind == nil, let connections = shard.connections {
            // Only the requests of a login are not measured.
            let isAdmitted = connections.identifyPeer(of: session, by: head, rest: cursor, isLoggedIn: isMeasured)
            guard isAdmitted else { return }
        }
        guard let api = dispatch[head.apiKey] else {
            session.warn(of: .api(head.apiKey), clientID: head.clientID)
            session.close("api \(head.apiKey) is not served")
            return
        }
        if isMeasured { session.measure(head, bytes: frame.count) } else { session.usage.exempt() }
        guard api.versions.contains(head.version) else {
            guard let refuse = api.refuse else {
                session.warn(of: .version(api.key, head.version, served: api.versions), clientID: head.clientID)
                let reason = "\(api.key) version \(head.version) is not served"
                if api.key == .produce {
                    session.report(RefusedWrite(topic: nil, error: .unsupportedVersion, reason: reason))
                }
                session.close(reason)
                return
            }
            refuse(head, session, dispatch)
            return
        }
        do {
            if api.key.requestHeaderVersion(head.version) >= 2 { try cursor.skipTaggedFields() }
            let body = UnsafeMutableRawBufferPointer(rebasing: frame[(frame.count - cursor.remaining)...])
            let request = Request(head: head, key: api.key, body: body, number: session.nextRequestNumber())
            session.requests.began(api.key, version: head.version, times: session.usage.times)
            if api.describesState {
                let bytes = shard.environment.responseSizes.estimate(for: api.key, requestBytes: body.count)
                let isReserved = session.reserveMemoryOrPostpone(bytes: bytes)
                guard isReserved else { return }
            }
            try api.handle(RequestContext(request: request, session: session, shard: shard))
        } catch {
            close(session, after: error, in: api.key, head: head)
        }
    }

    private func close(_ session: ClientSession, after error: any Error, in key: ApiKey, head: RequestHead) {
        let reason = "\(key) version \(head.version): \(error)"
        session.warn(of: .unreadable(reason), clientID: head.clientID)
        if key == .produce { session.report(RefusedWrite(topic: nil, error: .invalidRequest, reason: reason)) }
        session.close(reason)
    }
}
