import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol

/// A broker that has registered with its cluster.
public struct RegisteredBroker: Sendable, Equatable {
    public let id: Int32
    public package(set) var endpoint: BrokerAddress
    public let rack: String?
    /// Whether the cluster takes the broker for dead. It leads nothing then.
    public let isFenced: Bool
    /// nil also if the user may not describe the cluster.
    package var demotion: BrokerDemotion?

    public init(id: Int32, endpoint: BrokerAddress, rack: String?, isFenced: Bool) {
        self.id = id
        self.endpoint = endpoint
        self.rack = rack
        self.isFenced = isFenced
    }
}

extension ClusterAdmin {
    /// Describes the brokers of the cluster, ordered by id. Brokers before Kafka 4.0 leave out those that are fenced.
    public func describeBrokers(completion: @escaping (Result<[RegisteredBroker], ClientError>) -> Void) {
        let request = DescribeClusterRequest(includeFencedBrokers: true, asksForDemotions: true)
        client.send(
            request, adapt: { (request, version) in if version < 2 { request.includeFencedBrokers = false } },
            refusal: { $0.errorCode }
        ) { result in
            completion(
                result.flatMap { response -> Result<[RegisteredBroker], ClientError> in
                    guard response.errorCode == .none else {
                        return .failure(
                            ClientError(response.errorCode, response.errorMessage, doing: "describing the brokers"))
                    }
                    return .success(
                        response.brokers.compactMap(RegisteredBroker.init).sorted { $0.id < $1.id })
                })
        }
    }

    /// Removes the registration of a broker that has been stopped permanently.
    public func unregisterBroker(_ id: Int32, completion: @escaping (Result<Void, ClientError>) -> Void) {
        var request = UnregisterBrokerRequest()
        request.brokerId = id
        client.change(
            request, subject: "broker \(id)", doing: "removing broker \(id)",
            outcome: { ChangeResult($0.errorCode, $0.errorMessage) }, completion: completion)
    }
}

extension RegisteredBroker {
    fileprivate init?(_ row: DescribeClusterResponse.DescribeClusterBroker) {
        guard let port = UInt16(exactly: row.port) else { return nil }
        self.init(
            id: row.brokerId, endpoint: BrokerAddress(host: row.host, port: port), rack: row.rack,
            isFenced: row.isFenced)
        demotion = row.demotion.map(BrokerDemotion.init)
    }
}
