import Bytes
import KafkaConnections
import KafkaProtocol
import Partitions
import Runtime

/// A position in a log that a broker requests from another. The raw values are the timestamps of ListOffsets.
package enum OffsetSpec: Int64 {
    case end = -1
    case start = -2

    /// - Parameter replica: `none` to ask as a consumer.
    package func request(for id: TopicPartition, in epoch: LeaderEpoch, asReplica replica: NodeID) -> ListOffsetsRequest
    {
        var partition = ListOffsetsRequest.ListOffsetsPartition()
        partition.partitionIndex = id.partition
        partition.currentLeaderEpoch = epoch.rawValue
        partition.timestamp = rawValue
        var topic = ListOffsetsRequest.ListOffsetsTopic()
        topic.name = id.topic
        topic.partitions = [partition]
        var request = ListOffsetsRequest()
        request.replicaId = replica.rawValue
        request.topics = [topic]
        return request
    }
}

extension BrokerConnection {
    /// Sends a request once, and decodes its response.
    package func send<Request: KafkaRequest>(
        _ request: Request, deadline: MonotonicTime, then: @escaping (Result<Request.Response, RequestError>) -> Void
    ) {
        let decode = { (received: ReceivedResponse) -> Result<Request.Response, RequestError> in
            var cursor = ByteCursor(received.body)
            return (try? Request.Response(from: &cursor, version: received.version)).map(Result.success)
                ?? .failure(RequestError(.disconnected, "the response cannot be read", isInDoubt: true))
        }
        send(
            OutgoingRequest(
                apiKey: Request.apiKey, versions: Request.versions, deadline: deadline,
                encode: { (writer, version) throws(EncodeError) in try request.encode(into: &writer, version: version)
                },
                complete: { then($0.flatMap(decode)) }))
    }

    /// Fetches what one partition has now, as a consumer. Without a response the header has NETWORK_EXCEPTION.
    package func fetch(
        _ key: PartitionKey, _ wanted: FetchPartition, deadline: MonotonicTime,
        then: @escaping (FetchResponsePartition, _ batches: [UInt8]) -> Void
    ) {
        var query = FetchQuery()
        query.partitions = [(key, wanted)]
        send(
            query.request(deadline: deadline) { result in
                if let received = try? result.get(),
                    let response = try? FetchResponseView(received.body, version: received.version)
                {
                    for topic in response.topics {
                        for row in topic.partitions { return then(row.header, row.records.map(Array.init) ?? []) }
                    }
                }
                then(FetchResponsePartition(index: key.partition, errorCode: .networkException), [])
            })
    }
}
