import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// The sources, processors and sinks of a streams application, as one of its members has described them (KIP-1331).
///
/// The coordinator does not use a description, and so keeps it encoded.
struct StoredTopologyDescription: Sendable, Equatable {
    private typealias Update = StreamsGroupTopologyDescriptionUpdateRequest
    private typealias Response = StreamsGroupDescribeResponse

    /// This is enough for some 4,000 nodes, and leaves half of a batch for the rest of the group's record.
    static let maximumBytes = 512 * 1024

    let bytes: [UInt8]

    /// nil for no bytes, which stand for no description in a record.
    init?(bytes: [UInt8]) {
        guard !bytes.isEmpty else { return nil }
        self.bytes = bytes
    }

    /// nil if the description has more than `maximumBytes`, or a text that is too long for a message.
    init?(_ description: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescription) {
        let update = Update(topologyDescription: description)
        guard let bytes = try? update.stored(behind: 0, version: 0), bytes.count <= Self.maximumBytes else {
            return nil
        }
        self.bytes = bytes
    }

    /// The description as StreamsGroupDescribe has it; nil if the stored bytes are malformed.
    func decoded() -> StreamsGroupDescribeResponse.TopologyDescription? {
        guard let description = Update(stored: bytes)?.topologyDescription else { return nil }
        let subtopologies = description.subtopologies.map {
            Response.TopologyDescriptionSubtopology(
                subtopologyId: $0.subtopologyId, nodes: $0.nodes.map(Self.described))
        }
        let globalStores = description.globalStores.map {
            Response.TopologyDescriptionGlobalStore(
                source: Self.described($0.source), processor: Self.described($0.processor))
        }
        return Response.TopologyDescription(subtopologies: subtopologies, globalStores: globalStores)
    }

    private static func described(_ node: Update.TopologyDescriptionNode) -> Response.TopologyDescriptionNode {
        Response.TopologyDescriptionNode(
            name: node.name, nodeType: node.nodeType, sourceTopics: node.sourceTopics, sinkTopic: node.sinkTopic,
            stores: node.stores, successors: node.successors)
    }
}
