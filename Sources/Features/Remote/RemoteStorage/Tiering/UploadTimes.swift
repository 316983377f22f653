import MartletClocks
import MartletMetadata
import MartletObjectStorage

/// Gives an age to the extents whose stored one is not verified (`EntryIndex.isAgeVerified`).
///
/// No record was written after the object that has it, so such an extent counts as new as its object. Every leader finds
/// the same time, however often it looks. The times come from a listing of the store, which is kept until an object is
/// not in it.
final class UploadTimes {
    /// S3 rounds its times down to whole seconds.
    private static let precisionMs: Int64 = 1_000

    private let store: any ObjectStore
    private let environment: any RemoteEnvironment
    private let listings = WorkQueue(limit: 1)
    /// In milliseconds since 1970.
    private var times: [StoreID: [RemoteObjectID: Int64]] = [:]
    /// The estimates for objects that a listing has lacked. Without them, two lost objects would cause listings in turns.
    private var timesOfLostObjects: [RemoteObjectID: Int64] = [:]
    private var isPrefetching = false

    init(of store: any ObjectStore, environment: any RemoteEnvironment) {
        self.store = store
        self.environment = environment
    }

    /// The entry with a verified age; nil if that needs a listing. A page is returned as it is.
    func verified(_ entry: ManifestEntry) -> ManifestEntry? {
        if entry.kind == .page || entry.index.isAgeVerified { return entry }
        let object = entry.location.object
        guard let time = time(of: object) else { return nil }
        var verified = entry
        verified.index.retentionTimestamp = max(entry.index.retentionTimestamp, time + Self.precisionMs)
        verified.index.isAgeVerified = true
        return verified
    }

    /// Verifies the ages of entries, and lists their stores if necessary.
    func verify(_ entries: [ManifestEntry], completion: @escaping RemoteCompletion<[ManifestEntry]>) {
        entries.map(limit: 1, verify(entry:completion:), completion: completion)
    }

    /// Starts the listing that a later call of `verified` needs. After a failure, the next call tries again.
    func prefetch(for extent: ManifestEntry) {
        guard !isPrefetching else { return }
        isPrefetching = true
        verify(entry: extent) { [self] _ in isPrefetching = false }
    }

    private func verify(entry: ManifestEntry, completion: @escaping RemoteCompletion<ManifestEntry>) {
        if let verified = verified(entry) { return completion(.success(verified)) }
        listings.add { [self] done in
            loadTime(of: entry.location.object) { [self] result in
                switch result {
                case .success: verify(entry: entry, completion: completion)
                case .failure(let error): completion(.failure(error))
                }
                done()
            }
        }
    }

    private func time(of object: RemoteObjectID) -> Int64? {
        times[object.store]?[object] ?? timesOfLostObjects[object]
    }

    private func loadTime(of object: RemoteObjectID, completion: @escaping RemoteCompletion<Void>) {
        // A listing that was ahead in the queue may have found it.
        guard time(of: object) == nil else { return completion(.success(())) }
        let prefix = BucketLayout.data(of: object.store)
        store.list(below: prefix) { [self] result in
            switch result {
            case .success(let listing):
                storeTimes(in: listing, including: object)
                completion(.success(()))
            case .failure(let error):
                completion(.failure(.request(prefix, error)))
            }
        }
    }

    /// If the wanted object is lost, it gets the time of the first object of a later round. A disk may still have its records.
    private func storeTimes(in listing: [ListedObject], including wanted: RemoteObjectID) {
        let now = environment.wallTime.timestamp
        var times: [RemoteObjectID: Int64] = [:]
        for listed in listing {
            guard let object = RemoteObjectID(listed.key) else { continue }
            times[object] = min(listed.lastModified ?? now, now)
        }
        if times[wanted] == nil {
            let later = times.filter { object, _ in object.round > wanted.round }
            timesOfLostObjects[wanted] = later.values.min() ?? now
        }
        self.times[wanted.store] = times
    }
}
