import MartletBytes
import MartletKafkaProtocol
import MartletPartitions

/// Names in the response the leader of a partition that this broker does not lead, which saves the client a Metadata
/// request (KIP-951).
package struct LeaderHints {
    private let endpoint: (NodeID) -> NodeEndpoint?
    /// The endpoints of the named brokers.
    package private(set) var endpoints: [NodeEndpoint] = []

    /// Creates the hints for one response.
    ///
    /// - Parameter endpoint: where clients of the connection's listener reach a broker; nil if they do not.
    init(_ endpoint: @escaping (NodeID) -> NodeEndpoint?) { self.endpoint = endpoint }

    /// Whether the error says that the client knows another leader than the present one.
    package static func areDue(after error: ErrorCode) -> Bool {
        error == .notLeaderOrFollower || error == .fencedLeaderEpoch
    }

    /// Returns the partition's leader, if the error says that the client knows another one.
    package mutating func leader(of partition: Int32, in topic: TopicEntry?, because error: ErrorCode)
        -> LeaderIdAndEpoch?
    {
        guard LeaderHints.areDue(after: error), let route = topic?.route(partition),
            route.leader != .none, let endpoint = endpoint(route.leader)
        else { return nil }
        if !endpoints.contains(endpoint) { endpoints.append(endpoint) }
        return LeaderIdAndEpoch(leaderId: route.leader.rawValue, leaderEpoch: route.leaderEpoch.rawValue)
    }
}
