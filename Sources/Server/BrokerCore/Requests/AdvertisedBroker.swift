import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// A broker, with the address at which clients of one listener reach it.
struct AdvertisedBroker {
    let id: NodeID
    let host: String
    let port: UInt16
    let rack: String?
}

extension ClusterImage {
    /// The brokers that are not fenced and have a listener of this name, ordered by ID.
    ///
    /// - Parameter fenced: brokers to include although they are fenced.
    func brokers(on listener: String, with fenced: Set<NodeID> = []) -> [AdvertisedBroker] {
        var advertised: [AdvertisedBroker] = []
        for broker in brokers.values where !broker.isFenced || fenced.contains(broker.id) {
            guard let endpoint = broker.endpoint(listener) else { continue }
            let rack = broker.registration.rack
            advertised.append(AdvertisedBroker(id: broker.id, host: endpoint.host, port: endpoint.port, rack: rack))
        }
        return advertised.sorted { $0.id < $1.id }
    }
}

extension MetadataResponse.MetadataResponseBroker {
    init(_ broker: AdvertisedBroker) {
        self.init(nodeId: broker.id.rawValue, host: broker.host, port: Int32(broker.port), rack: broker.rack)
    }
}

extension DescribeClusterResponse.DescribeClusterBroker {
    init(_ broker: AdvertisedBroker) {
        self.init(brokerId: broker.id.rawValue, host: broker.host, port: Int32(broker.port), rack: broker.rack)
    }
}
