import MartletMetadata

/// Which log of a cluster an etcd has. Each recovery begins a log with a higher controller epoch.
package struct LogGeneration: Equatable {
    package let clusterID: [UInt8]
    package let epoch: Int32
    /// The epoch of a later log in another etcd, if a broker has seen one and has fenced this log.
    package let successorEpoch: Int32?

    /// - Parameter prefix: the prefix of the cluster. Ends with `/`.
    package static func read(prefix: String) -> EtcdTransaction {
        let keys = StoreKeys(prefix: prefix)
        return EtcdTransaction([keys.clusterID, keys.head, keys.successor].map { .read(EtcdKeys($0)) })
    }

    package static func fence(prefix: String, successorEpoch: Int32) -> EtcdTransaction {
        EtcdTransaction([.put(key: StoreKeys(prefix: prefix).successor, value: Array("\(successorEpoch)".utf8))])
    }

    /// Takes the response to `read`. Returns nil if etcd has no readable log.
    package init?(_ response: EtcdResponse) {
        let values = response.reads.map { $0.first?.value }
        guard values.count == 3, let clusterID = values[0], let head = values[1].flatMap({ try? AppliedEntry($0) })
        else { return nil }
        self.clusterID = clusterID
        epoch = head.position.controllerEpoch
        let stored = values[2].flatMap { Int32(String(decoding: $0, as: UTF8.self)) }
        // A later recovery into this etcd ends the fence.
        successorEpoch = stored.flatMap { $0 > head.position.controllerEpoch ? $0 : nil }
    }
}
