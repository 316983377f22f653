/// Removes the metadata log of a cluster from etcd, after the last broker has copied it.
public final class LogRemoval {
    private let client: RepeatingClient
    private let keys: StoreKeys
    private let clusterID: [UInt8]

    public init(
        _ etcd: any EtcdClient, timers: any EtcdTimers, random: any RandomNumberGenerator, prefix: String,
        clusterID: String
    ) {
        client = RepeatingClient(etcd, timers: timers, random: random, partSize: 900 << 10)
        keys = StoreKeys(prefix: prefix)
        self.clusterID = Array(clusterID.utf8)
    }

    /// Gets the reason when etcd begins to leave requests without a response, and nil when it responds again.
    public var onAvailability: (EtcdError?) -> Void {
        get { client.onAvailability }
        set { client.onAvailability = newValue }
    }

    /// Removes everything that the cluster has in etcd, so that its name can be used again.
    ///
    /// - Parameters:
    ///   - newest: the newest entry of the log. If there is a newer one, nothing is removed.
    ///   - completion: receives whether the log is gone. That takes as long as etcd does not respond.
    public func remove(upTo newest: AppliedEntry, completion: @escaping (Bool) -> Void) {
        let transaction = EtcdTransaction(if: [keys.headIs(newest)], [.delete(.under(keys.prefix))])
        client.run(transaction) { [self] result in
            // An earlier attempt may have succeeded without a response.
            if (try? result.get())?.conditionsHeld == true { completion(true) } else { hasLog { completion(!$0) } }
        }
    }

    /// Finds out whether the cluster still has its log in etcd, however long that takes.
    public func hasLog(completion: @escaping (Bool) -> Void) {
        let reads = [keys.head, keys.clusterID].map { EtcdTransaction.Operation.read(EtcdKeys($0)) }
        client.run(EtcdTransaction(reads)) { [clusterID] result in
            let values = (try? result.get())?.reads.map(\.first?.value) ?? []
            // Another cluster may have taken the name since.
            completion(values.count == 2 && values[0] != nil && values[1] == clusterID)
        }
    }
}
