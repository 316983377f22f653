/// Lets a command found a cluster whose brokers may not do so themselves, and lets those brokers find out when it has happened.
///
/// A broker with empty log directories cannot tell a new cluster from one whose etcd was lost. Only the operator can.
package struct ClusterFounding {
    private let etcd: any EtcdClient
    private let keys: StoreKeys

    /// - Parameter prefix: the prefix of the cluster. Ends with `/`.
    package init(_ etcd: any EtcdClient, prefix: String) {
        self.etcd = etcd
        keys = StoreKeys(prefix: prefix)
    }

    /// - Parameter completion: gets nil if etcd has no such cluster, or if a `LogFounder` is still storing its metadata.
    package func readClusterID(completion: @escaping (Result<String?, EtcdError>) -> Void) {
        let transaction = EtcdTransaction(
            if: [.present(key: keys.origin), .absent(key: keys.head)], [], otherwise: [.read(EtcdKeys(keys.clusterID))])
        etcd.run(transaction) { result in
            let stored = result.map { $0.reads.first?.first?.value }
            completion(stored.map { value in value.map { String(decoding: $0, as: UTF8.self) } })
        }
    }

    /// Stores the id of an empty cluster, unless etcd has one with this name.
    package func found(clusterID: String, completion: @escaping (Result<Void, EtcdError>) -> Void) {
        let transaction = EtcdTransaction(
            if: [.absent(key: keys.clusterID)], [.put(key: keys.clusterID, value: Array(clusterID.utf8))])
        etcd.run(transaction) { result in completion(result.map { _ in }) }
    }
}
