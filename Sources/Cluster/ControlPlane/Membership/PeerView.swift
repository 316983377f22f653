import MartletBrokerHealth
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Another broker's view of the cluster, from its response to DescribeQuorum.
struct PeerView {
    private static let version: Int16 = 0

    /// The offset after the newest record of its metadata.
    let endOffset: Int64
    /// The brokers that are not fenced there.
    let unfenced: [NodeID]
    /// Nil for a version of Martlet without format level 3.
    let health: HealthReport?

    /// Writes the request, with its length.
    static func writeRequest(clientID: String, into writer: inout ByteWriter) {
        var topic = DescribeQuorumRequest.TopicData()
        topic.topicName = TopicName.clusterMetadata
        topic.partitions = [DescribeQuorumRequest.PartitionData()]
        var request = DescribeQuorumRequest()
        request.topics = [topic]
        request.asksForHealth = true
        let header = RequestHeader(apiKey: .describeQuorum, version: version, correlationId: 0, clientId: clientID)
        let start = writer.count
        writer.write(Int32(0))
        do throws(EncodeError) {
            try header.encode(into: &writer)
            try request.encode(into: &writer, version: version)
        } catch {
            preconditionFailure("DescribeQuorum can be written: \(error)")
        }
        writer.overwrite(Int32(writer.count - start - 4), at: start)
    }

    /// Returns nil if the response cannot be read, or is an error.
    init?(response: UnsafeRawBufferPointer) {
        var cursor = ByteCursor(response)
        let headerVersion = ApiKey.describeQuorum.responseHeaderVersion(PeerView.version)
        guard (try? ResponseHeader(from: &cursor, headerVersion: headerVersion)) != nil,
            let response = try? DescribeQuorumResponse(from: &cursor, version: PeerView.version),
            let row = response.topics.first?.partitions.first, row.errorCode == .none
        else { return nil }
        endOffset = row.highWatermark
        unfenced = (row.currentVoters + row.observers).map { NodeID($0.replicaId) }
        health = response.health.map(HealthReport.init)
    }
}
