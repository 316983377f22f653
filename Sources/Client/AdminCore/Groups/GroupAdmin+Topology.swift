import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTextFormats

/// The sources, processors and sinks of a streams group, as one of its members has described them (KIP-1331).
package struct GroupTopology: Sendable {
    /// nil if no member has sent a description.
    fileprivate let description: StreamsGroupDescribeResponse.TopologyDescription?
}

extension GroupAdmin {
    /// Reads a streams group's topology. That needs the permission to describe the group, and each topic in the topology.
    ///
    /// - Parameter completion: gets GROUP_ID_NOT_FOUND if there is no streams group of that name. A coordinator from before
    ///   Kafka 4.4 has no description.
    package func topology(of group: String, completion: @escaping AdminCompletion<GroupTopology>) {
        client.sendToCoordinator(
            of: .group(group), StreamsGroupDescribeRequest(groupIds: [group]),
            adapt: { request, version in request.includeTopologyDescription = version >= 1 },
            refusal: { $0.groups.first?.errorCode ?? .none },
            completion: { result in completion(result.flatMap { Self.topology(of: group, in: $0) }) })
    }

    private static func topology(of group: String, in response: StreamsGroupDescribeResponse)
        -> Result<GroupTopology, ClientError>
    {
        guard let row = response.groups.first else { return .failure(.leftOut(group)) }
        let action = "reading the topology of group \(group)"
        guard row.errorCode == .none else {
            return .failure(ClientError(row.errorCode, row.errorMessage, doing: action))
        }
        guard TopologyDescriptionStatus(rawValue: row.topologyDescriptionStatus) != .error else {
            return .failure(ClientError(.unknownServerError, "The stored description cannot be read.", doing: action))
        }
        return .success(GroupTopology(description: row.topologyDescription))
    }
}

extension GroupTopology: JSONRepresentable {
    package var json: JSON {
        let subtopologies = (description?.subtopologies ?? []).map {
            JSON(members: ["id": .string($0.subtopologyId), "nodes": .array($0.nodes.map(Self.json(of:)))])
        }
        let globalStores = (description?.globalStores ?? []).map {
            JSON(members: ["source": Self.json(of: $0.source), "processor": Self.json(of: $0.processor)])
        }
        return JSON(members: [
            "described": .bool(description != nil), "subtopologies": .array(subtopologies),
            "globalStores": .array(globalStores),
        ])
    }

    private static func json(of node: StreamsGroupDescribeResponse.TopologyDescriptionNode) -> JSON {
        let type =
            switch TopologyNodeType(rawValue: node.nodeType) {
            case .source: "source"
            case .sink: "sink"
            case .processor, nil: "processor"
            }
        let topics = node.sourceTopics + [node.sinkTopic].compactMap(\.self)
        return JSON(members: [
            "name": .string(node.name), "type": .string(type), "topics": .array(topics.map { .string($0) }),
            "stores": .array(node.stores.map { .string($0) }),
            "successors": .array(node.successors.map { .string($0) }),
        ])
    }
}
