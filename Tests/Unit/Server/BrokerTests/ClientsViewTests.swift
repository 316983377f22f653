import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore

/// What clients are told about brokers and leaders of a cluster.
@Suite struct ClientsViewTests {
    /// Broker 1 is fenced, and broker 3 has no listener for these clients.
    private func view(isShared: Bool = true) throws -> ClientsView {
        var records: [MetadataRecord] = [(1, "OUTSIDE"), (2, "OUTSIDE"), (3, "INSIDE"), (4, "OUTSIDE")].map {
            id, listener in
            .brokerRegistration(
                BrokerRegistrationRecord(
                    brokerId: id, brokerEpoch: 1, incarnationId: .zero,
                    endpoints: [BrokerEndpoint(listener: listener, host: "h", port: 1, securityProtocol: 0)], rack: nil,
                    features: [], logDirectories: [], isFenced: id == 1))
        }
        if isShared {
            records.append(
                .configuration(ConfigurationRecord(resource: .allBrokers, key: "num.partitions", value: "1")))
        }
        var delta = ClusterDelta(base: .empty)
        try delta.replay(MetadataBatch(firstOffset: 0, controllerEpoch: 0, time: 0, records: records))
        return ClientsView(delta.image, listener: "OUTSIDE", nodeID: 4)
    }

    @Test func allBrokersNameTheSameController() throws {
        #expect(try view().controller == 2)
        // Other registrations are left from an earlier `node.id`.
        #expect(try view(isShared: false).controller == 4)
    }

    @Test(
        arguments: [
            (2, 2, .none, .none), (3, -1, .leaderNotAvailable, .listenerNotFound),
            (-1, -1, .leaderNotAvailable, .leaderNotAvailable), (9, -1, .leaderNotAvailable, .leaderNotAvailable),
        ] as [(NodeID, NodeID, ErrorCode, ErrorCode)])
    func aLeaderThatCannotBeReachedIsAnError(
        _ leader: NodeID, _ shown: NodeID, _ early: ErrorCode, _ late: ErrorCode
    ) throws {
        let view = try view()
        let state = PartitionState(
            replicas: [1, 2, 3, 9], directories: [.zero, .zero, .zero, .zero], inSyncReplicas: [2, 3], leader: leader)
        #expect(view.leader(of: state) == shown)
        #expect(view.error(of: state, knowsListeners: false) == early)
        #expect(view.error(of: state, knowsListeners: true) == late)
        #expect(view.offlineReplicas(of: state) == [1, 3, 9])
    }
}
