import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol

/// Why a request goes to its broker. If that broker is silent, `SilenceMonitor` sees by this whether another one can serve it now.
package struct Route: RequestRoute {
    enum Role {
        case anyBroker
        case leader(of: [TopicPartition])
        case coordinator(of: CoordinatorKey)
    }

    let role: Role
    /// Whether it does no harm if the broker executes the request, and also gets it again.
    let isRepeatable: Bool

    static func leader(of partitions: [TopicPartition], isRepeatable: Bool) -> Route {
        Route(role: .leader(of: partitions), isRepeatable: isRepeatable)
    }

    static func coordinator(of key: CoordinatorKey) -> Route { Route(role: .coordinator(of: key), isRepeatable: false) }

    /// The route that a destination implies; nil if only that very broker can serve the request.
    static func to(_ destination: Destination, for apiKey: ApiKey) -> Route? {
        switch destination {
        // Only a producer without transactions asks any broker for its id, and an unused id does no harm.
        case .any, .controller: Route(role: .anyBroker, isRepeatable: apiKey.isReadOnly || apiKey == .initProducerId)
        case .leader(let partition): .leader(of: [partition], isRepeatable: false)
        case .node: nil
        }
    }
}

extension ApiKey {
    /// Whether any broker serves the request, and changes nothing for it.
    var isReadOnly: Bool { Self.readOnlyKeys.contains(self) }

    private static let readOnlyKeys: Set<ApiKey> = [
        .apiVersions, .describeAcls, .describeClientQuotas, .describeCluster, .describeConfigs,
        .describeTopicPartitions, .describeUserScramCredentials, .findCoordinator, .listPartitionReassignments,
        .metadata,
    ]
}
