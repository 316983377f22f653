import MartletBytes
import MartletClocks
import MartletController
import MartletMetadata

/// Begins the backup in a new store.
struct StoreCreation {
    let parts: RoundDriver.Parts
    let image: ClusterImage

    func run(completion: @escaping RemoteCompletion<StoreID>) {
        let lacking = image.brokersWithoutBackup(seenBy: parts.nodeID)
        guard lacking.isEmpty else {
            let list = lacking.map(\.description).joined(separator: ", ")
            return completion(.failure(.other("the backup begins when these brokers have martlet.remote.url: \(list)")))
        }
        // SeaweedFS creates a misspelt bucket when it is first written to, but fails to list it.
        parts.bucket.listStoreIDs(completion: orFail(completion) { _ in writeIdentity(completion: completion) })
    }

    /// The identity comes first, so that every store in the metadata has one.
    private func writeIdentity(completion: @escaping RemoteCompletion<StoreID>) {
        let environment = parts.bucket.environment
        let store = RemoteStore(
            id: StoreID(environment.randomNumber()), url: parts.settings.url,
            creationTime: environment.wallTime.timestamp)
        let identity = StoreIdentity(of: store, clusterID: parts.clusterID)
        parts.bucket.write(
            identity, level: image.formatLevel,
            completion: orFail(completion) { startBackup(in: store, completion: completion) })
    }

    private func startBackup(in store: RemoteStore, completion: @escaping RemoteCompletion<StoreID>) {
        parts.metadata.decide { controller in
            controller.startBackup(in: store)
        } completion: { isStarted in
            guard let isStarted else { return completion(.failure(.metadataNotStored)) }
            if isStarted { return completion(.success(store.id)) }
            // A second identity would make every command ask which store is meant.
            parts.bucket.deleteWithDuplicates([BucketLayout.identity(of: store.id)]) { _ in
                completion(.failure(.metadataNotStored))
            }
        }
    }
}
