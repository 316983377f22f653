public import MartletMetadata

/// Brings the metadata log of a broker that was alone into etcd.
///
/// The key `origin` names the move. While it exists and `head` does not, no broker can begin another log under this prefix.
public final class LogFounder {
    public enum Problem: Error, Equatable, Sendable {
        /// Nothing was changed in etcd, as far as is known.
        case unavailable(EtcdError)
        /// The name belongs to another cluster.
        case taken(clusterID: String)
        /// The cluster has a log that did not begin with this move.
        case otherLog
    }

    /// How often etcd is asked before a move has begun.
    private static let attempts = 3

    private struct Found {
        var head: [UInt8]?
        var clusterID: [UInt8]?
        var origin: [UInt8]?
    }

    private let client: RepeatingClient
    private let keys: StoreKeys
    private let clusterID: [UInt8]
    private let origin: [UInt8]
    private let id: ProposalID

    /// - Parameter id: the id of the first entry, which names the move.
    public init(
        _ etcd: any EtcdClient, timers: any EtcdTimers, random: any RandomNumberGenerator, prefix: String,
        clusterID: String, id: ProposalID, partSize: Int = 900 << 10
    ) {
        client = RepeatingClient(etcd, timers: timers, random: random, partSize: partSize)
        keys = StoreKeys(prefix: prefix)
        self.clusterID = Array(clusterID.utf8)
        self.id = id
        origin = Array("\(id.value)".utf8)
    }

    /// Gets the reason when etcd begins to leave requests without a response, and nil when it responds again.
    public var onAvailability: (EtcdError?) -> Void {
        get { client.onAvailability }
        set { client.onAvailability = newValue }
    }

    /// Finds out whether the prefix could be reserved.
    public func check(completion: @escaping (Problem?) -> Void) {
        look(attempts: LogFounder.attempts) { found in
            switch found {
            case .failure(let problem): completion(problem)
            case .success(let found): completion(found.head == nil ? nil : .otherLog)
            }
        }
    }

    /// Reserves the prefix for the move.
    public func reserve(completion: @escaping (Problem?) -> Void) {
        look(attempts: LogFounder.attempts) { [self] found in
            switch found {
            case .failure(let problem): completion(problem)
            case .success(let found):
                if found.head != nil { return completion(.otherLog) }
                claim(found, attempts: LogFounder.attempts, completion: completion)
            }
        }
    }

    /// Stores the image as the beginning of the log, unless that has happened already. Repeats everything until etcd responds.
    ///
    /// - Parameter completion: gets the entry that the log begins with, or has now.
    public func found(with image: ClusterImage, completion: @escaping (Result<AppliedEntry, Problem>) -> Void) {
        look(attempts: .max) { [self] found in
            switch found {
            case .failure(let problem): completion(.failure(problem))
            case .success(let found):
                if let head = found.head {
                    guard found.origin == origin, let entry = try? AppliedEntry(head) else {
                        return completion(.failure(.otherLog))
                    }
                    return completion(.success(entry))
                }
                claim(found, attempts: .max) { [self] problem in
                    if let problem { completion(.failure(problem)) } else { store(image, completion) }
                }
            }
        }
    }

    // MARK: Steps

    private func look(attempts: Int, _ completion: @escaping (Result<Found, Problem>) -> Void) {
        let reads = [keys.head, keys.clusterID, keys.origin].map { EtcdTransaction.Operation.read(EtcdKeys($0)) }
        client.run(EtcdTransaction(reads), attempts: attempts) { [clusterID] result in
            switch result {
            case .failure(let error): completion(.failure(.unavailable(error)))
            case .success(let response):
                let values = response.reads.map(\.first?.value)
                guard values.count == reads.count else { return completion(.failure(.otherLog)) }
                if let other = values[1], other != clusterID {
                    return completion(.failure(.taken(clusterID: String(decoding: other, as: UTF8.self))))
                }
                completion(.success(Found(head: values[0], clusterID: values[1], origin: values[2])))
            }
        }
    }

    /// Puts `origin`. An earlier move of the same cluster that has left its own there has not begun, or it would have gone on.
    private func claim(_ found: Found, attempts: Int, completion: @escaping (Problem?) -> Void) {
        if found.origin == origin { return completion(nil) }
        let hasID = EtcdTransaction.Condition.equals(key: keys.clusterID, value: clusterID)
        let transaction = EtcdTransaction(
            if: [.absent(key: keys.head), found.clusterID == nil ? .absent(key: keys.clusterID) : hasID],
            [.put(key: keys.clusterID, value: clusterID), .put(key: keys.origin, value: origin)])
        client.run(transaction, attempts: attempts) { [self] result in
            if case .failure(let error) = result { return completion(.unavailable(error)) }
            // An earlier attempt may have succeeded without a response, or another broker was faster.
            look(attempts: attempts) { [origin] found in
                switch found {
                case .failure(let problem): completion(problem)
                case .success(let found): completion(found.origin == origin ? nil : .otherLog)
                }
            }
        }
    }

    private func store(_ image: ClusterImage, _ completion: @escaping (Result<AppliedEntry, Problem>) -> Void) {
        let newest = AppliedEntry(id: id, position: image.position)
        let bytes = RecordList.encode(image.snapshotRecords())
        let parts = StoredParts(of: bytes, partSize: client.partSize)
        let snapshot = StoredSnapshot(newest: newest, writer: client.makeID(), parts: parts)
        let prefix = keys.snapshotParts(endingAt: newest.endOffset, writer: snapshot.writer)
        client.store(bytes, as: parts, under: prefix) { [self] error in
            let again = { [self] in found(with: image, completion: completion) }
            if error != nil { return again() }
            let transaction = EtcdTransaction(
                if: [.absent(key: keys.head), .equals(key: keys.origin, value: origin)],
                [
                    .put(key: keys.head, value: newest.encoded),
                    .put(key: keys.snapshot(endingAt: newest.endOffset), value: snapshot.encoded),
                ])
            // Whatever the outcome, what is in etcd then counts.
            client.run(transaction, attempts: 1) { _ in again() }
        }
    }
}

extension LogFounder.Problem: CustomStringConvertible {
    public var description: String {
        switch self {
        case .unavailable(let error): "\(error)"
        case .taken(let clusterID): "the name belongs to the cluster \(clusterID) in etcd"
        case .otherLog: "the name has the metadata of another cluster in etcd"
        }
    }
}
