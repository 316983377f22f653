import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// A handler's input: one request, its connection, and the parts of the shard that can serve it.
package struct RequestContext {
    package let request: Request
    package let session: ClientSession
    package let shard: ShardContext

    package var version: Int16 { request.version }
    /// The parts of the request that its response needs. Unlike the context, it may be kept until the response is sent.
    package var reply: Reply { request.reply }
    package var principal: Principal { session.identity.principal }
    var listener: ListenerInfo { session.identity.listener }

    // Parts of the shard that many handlers use.
    package var topics: TopicTable { shard.topics }
    package var view: ClusterView { shard.view }
    package var image: ClusterImage { shard.view.image }
    package var limits: RequestLimits { RequestLimits(shard.topics) }

    /// Decodes the request's body. Bytes after the message are ignored, as in Kafka.
    ///
    /// - Parameters:
    ///   - maximumElements: how many elements all arrays of the message may have together. An element of a few bytes
    ///     may take hundreds of bytes once decoded, and cause work, so a request with arrays needs a limit
    ///     (`RequestLimits`).
    ///   - maximumBytes: nil for `RequestLimits.bytes`.
    package func decode<Message: KafkaMessage>(
        _: Message.Type, maximumElements: Int = .max, maximumBytes: Int? = nil
    ) throws -> Message {
        let limit = maximumBytes ?? limits.bytes
        guard request.body.count <= limit else {
            throw RequestLimits.Exceeded(description: "it has \(request.body.count) bytes, and may have \(limit)")
        }
        var cursor = ByteCursor(UnsafeRawBufferPointer(request.body))
        cursor.elementsLeft = maximumElements
        return try Message(from: &cursor, version: version)
    }

    package func respond(_ response: some KafkaResponse) { session.respond(to: reply, with: response) }

    /// Logs that this client used an unsupported feature, and how to fix that.
    func warn(of feature: UnsupportedFeature) { session.warn(of: feature, clientID: request.clientID) }

    /// Returns a function that sends the response. No further request of the connection is served before it is called.
    package func respondLater<Response: KafkaResponse>() -> (Response) -> Void {
        session.beginBusy()
        return { [session, reply] response in
            session.respond(to: reply, with: response)
            session.finishBusy()
        }
    }
}
