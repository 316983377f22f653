import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// A position in a log that a broker requests from another. The raw values are the timestamps of ListOffsets.
package enum OffsetSpec: Int64 {
    case end = -1
    case start = -2

    /// Makes the request for this position in one partition.
    ///
    /// - Parameter replica: `none` to send it as a consumer.
    package func request(
        for id: TopicPartition, in epoch: LeaderEpoch, asReplica replica: NodeID
    ) -> ListOffsetsRequest {
        let partition = ListOffsetsRequest.ListOffsetsPartition(
            partitionIndex: id.partition, currentLeaderEpoch: epoch.rawValue, timestamp: rawValue)
        return ListOffsetsRequest(replicaId: replica.rawValue, topics: [.init(name: id.topic, partitions: [partition])])
    }
}

extension BrokerConnection {
    /// Sends a request once, and decodes its response.
    package func send<Request: KafkaRequest>(
        _ request: Request, deadline: MonotonicTime,
        completion: @escaping (Result<Request.Response, RequestError>) -> Void
    ) {
        let decode = { (received: ReceivedResponse) -> Result<Request.Response, RequestError> in
            var cursor = ByteCursor(received.body)
            guard let response = try? Request.Response(from: &cursor, version: received.version) else {
                return .failure(RequestError(.disconnected, "the response cannot be read", isInDoubt: true))
            }
            return .success(response)
        }
        send(
            OutgoingRequest(
                apiKey: Request.apiKey, versions: Request.versions, deadline: deadline,
                encode: { (writer, version) throws(EncodeError) in
                    try request.encode(into: &writer, version: version)
                },
                complete: { completion($0.flatMap(decode)) }))
    }

    /// Fetches what one partition has now, as a consumer to which no quota applies. Without a response the header has
    /// NETWORK_EXCEPTION.
    package func fetch(
        _ key: TopicIDPartition, wanted: FetchPartition, deadline: MonotonicTime,
        completion: @escaping (FetchResponsePartition, _ batches: [UInt8]) -> Void
    ) {
        var query = FetchQuery(partitions: [(key, wanted)])
        query.parameters.replicaId = FetchHandler.debuggingReplicaID
        let request = query.request(deadline: deadline) { result in
            guard let row = BrokerConnection.firstPartition(in: result) else {
                completion(FetchResponsePartition(index: key.partition, errorCode: .networkException), [])
                return
            }
            completion(row.header, row.records.map(Array.init) ?? [])
        }
        send(request)
    }

    private static func firstPartition(in result: Result<ReceivedResponse, RequestError>) -> FetchResponseView
        .Partition?
    {
        guard case .success(let received) = result,
            let response = try? FetchResponseView(received.body, version: received.version)
        else { return nil }
        for topic in response.topics {
            for row in topic.partitions { return row }
        }
        return nil
    }
}
