import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// What the restore of a topic needs of the coordinators: the formats of their logs, and a way to reach them.
public protocol RestoreCoordinators: AnyObject {
    /// - Parameter topic: as the restore point has it.
    func makeReplay(for topic: TopicImage) -> any CoordinatorReplay
    /// Sends the request once to its group's coordinator.
    func send(_ request: RestorePositionsRequest, completion: @escaping (ErrorCode) -> Void)
}

/// The state of the coordinators in a restore point, as far as it concerns one topic.
public protocol CoordinatorReplay: AnyObject {
    /// Applies the next batches of a partition of `__consumer_offsets` or `__transaction_state`.
    ///
    /// - Returns: what could not be decoded; nil if everything could.
    func load(_ batches: [UInt8], of partition: TopicPartition) -> String?
    /// Forgets a partition that could not be read to its end.
    func discard(_ partition: TopicPartition)
    /// Whether a transaction without a marker has offsets in the topic.
    var hasPendingOffsets: Bool { get }
    /// The producers whose transactions are committed, and may lack markers.
    var committedProducers: Set<Int64> { get }
    /// The positions of all groups, sorted by group, once the transactions of these producers have ended with commits.
    func positions(committing producers: Set<Int64>) -> Result<[RestorePositionsRequest], RemoteError>
}

extension TopicName {
    static let consumerOffsets = "__consumer_offsets"
}

extension RestoreCoordinators {
    /// - Parameter completion: gets the groups that their coordinators have refused.
    func send(all requests: [RestorePositionsRequest], completion: @escaping RemoteCompletion<RefusedGroups>) {
        var refused = RefusedGroups()
        let sendOne = { [self] (request: RestorePositionsRequest, done: @escaping RemoteCompletion<Void>) in
            send(request) { error in
                switch error {
                case .none: break
                case .groupIdNotFound: refused.ofOtherType.insert(request.groupId)
                case .groupSubscribedToTopic: refused.subscribed.insert(request.groupId)
                default:
                    return done(.failure(.other("the coordinator of group \(request.groupId) is not ready: \(error)")))
                }
                done(.success(()))
            }
        }
        requests.forEach(limit: Bucket.parallelRequests, sendOne) { completion($0.map { refused }) }
    }
}

struct RefusedGroups {
    /// They have another type now than at the point, and take no position.
    var ofOtherType: Set<String> = []
    /// Their consumers are subscribed to the topic's name. Only a check finds these.
    var subscribed: Set<String> = []
}

extension CoordinatorReplay {
    /// Each of these has an extent in memory.
    private var parallelPartitions: Int { 8 }

    /// Downloads and applies all partitions of a coordinators' topic.
    ///
    /// - Parameter completion: gets the partitions that are left out because they are damaged.
    func load(
        topic name: String, of point: RestorePoint, from bucket: Bucket, allowsDamage: Bool,
        completion: @escaping RemoteCompletion<[TopicIDPartition]>
    ) {
        var damaged: [TopicIDPartition] = []
        let loadPartition = { [self] (key: TopicIDPartition, done: @escaping RemoteCompletion<Void>) in
            let partition = TopicPartition(topic: name, partition: key.partition)
            load(partition, at: point.image.remote[key], from: bucket) { [self] result in
                guard result.isDamage, allowsDamage else { return done(result) }
                discard(partition)
                damaged.append(key)
                done(.success(()))
            }
        }
        let partitions = point.image.topics[name]?.partitionKeys ?? []
        partitions.forEach(limit: parallelPartitions, loadPartition) { completion($0.map { damaged }) }
    }

    private func load(
        _ partition: TopicPartition, at pointer: RemotePointer, from bucket: Bucket,
        completion: @escaping RemoteCompletion<Void>
    ) {
        let loadExtent = { [self] (extent: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
            let downloaded = orFail(done) { [self] (batches: [UInt8]) in
                guard let problem = load(batches, of: partition) else { return done(.success(())) }
                done(.failure(.damaged(extent.location.object.key, reason: "cannot be decoded: \(problem)")))
            }
            bucket.getBatches(in: extent.offsets, at: extent.location, completion: downloaded)
        }
        let listed = orFail(completion) { (extents: [ManifestEntry]) in
            extents.forEach(limit: 1, loadExtent, completion: completion)
        }
        bucket.readExtents(of: pointer, completion: listed)
    }
}
