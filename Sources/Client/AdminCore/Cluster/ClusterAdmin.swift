import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking

/// What a cluster's brokers can do, by a name such as `metadata.version`.
public struct ClusterFeature: Sendable, Equatable {
    public let name: String
    /// What the cluster has agreed on; nil where the feature is off.
    public let level: Int16?
    /// What the broker that was asked can do; nil where it does not know the feature.
    public let supported: ClosedRange<Int16>?
}

/// A directory of a broker's partitions.
public struct DescribedLogDirectory: Sendable {
    public let path: String
    /// Why it is out of use; nil while it works.
    public let error: ErrorCode?
    public let partitionCount: Int
    /// Those of them that are on their way here from another directory.
    public let arrivingCount: Int
    /// Bytes that the partitions take.
    public let size: Int64
    /// Bytes of the file system that holds the directory, and those left; nil from brokers that do not report it.
    public let space: (total: Int64, usable: Int64)?
    /// Where reads have met damage on the disk: offsets whose records are lost. Kafka's brokers do not report it.
    public var corruptOffsets: [(partition: TopicPartition, offsets: ClosedRange<Int64>)] = []
    /// Partitions that compaction leaves alone for damage. Kafka's brokers do not report it.
    public var uncleanable: [TopicPartition] = []
    var topics: [DescribeLogDirsResponse.DescribeLogDirsTopic] = []

    /// Bytes of each partition, without those that are on their way here from another directory. Computed on each access.
    public var sizes: [TopicPartition: Int64] {
        topics.reduce(into: [:]) { sizes, topic in
            for row in topic.partitions where !row.isFutureKey {
                sizes[TopicPartition(topic: topic.name, partition: row.partitionIndex)] = row.partitionSize
            }
        }
    }
}

/// What the clock of a cluster's controller showed.
public struct ControllerTime: Sendable, Equatable {
    public let controller: Int32
    /// Milliseconds since 1970.
    public let time: Int64
}

/// A problem that a broker of Martlet has with the etcd of its cluster.
public enum EtcdProblem: String, Sendable, CaseIterable {
    case unavailable = "etcd:unavailable"
    case nearlyFull = "etcd:nearly_full"
    case full = "etcd:full"
    /// The broker does not follow the metadata any more.
    case notFollowed = "etcd:not_followed"
    /// etcd does not accept the user or the password. This and the next three cases are reported beside `unavailable`.
    case loginRefused = "etcd:login_refused"
    case permissionDenied = "etcd:permission_denied"
    case tlsRefused = "etcd:tls_refused"
    /// The broker has a user, and etcd has none. That is the case after etcd has lost its data.
    case loginsDisabled = "etcd:logins_disabled"
}

/// What a broker of Martlet says of its own health. Kafka's brokers say nothing.
package struct DescribedHealth {
    package let etcdProblems: [EtcdProblem]
    /// The times of its shards and disks, and the symptoms that it sees in other brokers.
    package let report: DescribeQuorumResponse.BrokerHealth?
    /// Its certificates and its overruled settings.
    package let setup: DescribeQuorumResponse.BrokerSetup?

    fileprivate init(_ response: DescribeQuorumResponse) {
        let words = (response.errorMessage ?? "").split(separator: " ")
        etcdProblems = words.compactMap { EtcdProblem(rawValue: String($0)) }
        report = response.health
        setup = response.setup
    }
}

/// Describes the brokers, their features and their log directories.
public struct ClusterAdmin {
    package let client: Client

    /// Asks a broker for its problems with etcd and for its measurements.
    package func health(of broker: Int32, completion: @escaping AdminCompletion<DescribedHealth>) {
        var request = DescribeQuorumRequest.ofMetadata
        request.asksForHealth = true
        request.asksForSetup = true
        client.send(request, to: .node(broker), completion: { completion($0.map(DescribedHealth.init)) })
    }

    /// Requests the time on the controller's clock, at some moment between request and response; nil from brokers that do
    /// not report it (before Kafka 3.3).
    public func controllerTime(completion: @escaping (Result<ControllerTime?, ClientError>) -> Void) {
        client.send(DescribeQuorumRequest.ofMetadata, refusal: { $0.errorCode }) { result in
            completion(
                result.map { response in
                    guard let row = response.topics.first?.partitions.first, row.errorCode == .none else { return nil }
                    // The leader is caught up with itself when it responds.
                    let leader = row.currentVoters.first { $0.replicaId == row.leaderId }
                    guard let leader, leader.lastCaughtUpTimestamp > 0 else { return nil }
                    return ControllerTime(controller: row.leaderId, time: leader.lastCaughtUpTimestamp)
                })
        }
    }

    /// Asks a broker of Martlet for the offset of the newest record in its metadata.
    ///
    /// - Parameter timeout: for all attempts together.
    public func metadataOffset(
        of broker: Int32, timeout: Interval, completion: @escaping (Result<Int64, ClientError>) -> Void
    ) {
        client.send(
            DescribeQuorumRequest.ofMetadata, to: .node(broker), timeout: timeout,
            refusal: { $0.errorCode }
        ) {
            result in
            completion(
                result.flatMap { response -> Result<Int64, ClientError> in
                    guard let row = response.topics.first?.partitions.first, row.errorCode == .none,
                        row.highWatermark > 0
                    else { return .failure(.leftOut("the metadata log")) }
                    return .success(row.highWatermark - 1)
                })
        }
    }

    /// The `metadataOffset` of each of these brokers that responds within three seconds.
    func metadataOffsets(
        of brokers: ArraySlice<Int32>, known: [Int32: Int64] = [:], completion: @escaping ([Int32: Int64]) -> Void
    ) {
        guard let broker = brokers.first else { return completion(known) }
        metadataOffset(of: broker, timeout: .seconds(3)) { result in
            var known = known
            known[broker] = try? result.get()
            metadataOffsets(of: brokers.dropFirst(), known: known, completion: completion)
        }
    }

    /// Waits until these brokers have the metadata up to an offset. A broker that does not respond counts as behind.
    ///
    /// - Parameter completion: gets a broker that is still behind at the deadline; nil if there is none.
    func awaitMetadata(
        upTo offset: Int64, at brokers: [Int32], deadline: MonotonicTime, completion: @escaping (Int32?) -> Void
    ) {
        metadataOffsets(of: brokers[...]) { offsets in
            let behind = brokers.filter { offsets[$0, default: .min] < offset }
            guard !behind.isEmpty, client.loop.now < deadline else { return completion(behind.first) }
            _ = client.loop.schedule(after: .milliseconds(200)) {
                awaitMetadata(upTo: offset, at: behind, deadline: deadline, completion: completion)
            }
        }
    }

    /// Waits until each of these brokers knows every change that any of them knows now.
    ///
    /// Brokers that do not tell their offset are left out. That is all of them, if the caller may not describe the cluster.
    /// It fails if a broker has not caught up within the configuration's `callTimeout`.
    package func awaitNewestMetadata(at brokers: [Int32], completion: @escaping AdminCompletion<Void>) {
        guard brokers.count > 1 else { return completion(.success(())) }
        metadataOffsets(of: brokers[...]) { offsets in
            guard let newest = offsets.values.max() else { return completion(.success(())) }
            let behind = offsets.filter { $0.value < newest }.keys.sorted()
            let deadline = client.loop.now + client.configuration.callTimeout
            awaitMetadata(upTo: newest, at: behind, deadline: deadline) { late in
                guard let late else { return completion(.success(())) }
                let reason = "broker \(late) lacks changes that other brokers know"
                completion(.failure(ClientError(.brokerNotAvailable, reason, doing: "reading the cluster")))
            }
        }
    }

    /// Asks a broker for features, sorted by name; there are none from brokers that do not report it.
    public func describeFeatures(completion: @escaping (Result<[ClusterFeature], ClientError>) -> Void) {
        describeVersions(at: .any) { completion($0.map { ClusterFeature.all(in: $0) }) }
    }

    /// Asks a broker which versions of requests and features it has.
    package func describeVersions(
        at destination: Destination, completion: @escaping AdminCompletion<ApiVersionsResponse>
    ) {
        let request = ApiVersionsRequest(clientSoftwareName: "martlet", clientSoftwareVersion: "1")
        let received = orFail(completion) { (response: ApiVersionsResponse) in
            guard response.errorCode == .none else {
                return completion(.failure(ClientError(response.errorCode, doing: "requesting versions and features")))
            }
            completion(.success(response))
        }
        client.send(request, to: destination, refusal: { $0.errorCode }, completion: received)
    }

    /// Changes the levels of features by UpdateFeatures (KIP-584). Level 0 turns a feature off.
    ///
    /// - Parameter isDowngrade: whether the levels go down, as far as that loses no metadata. Otherwise they go up.
    package func updateFeatures(
        to levels: [String: Int16], isDowngrade: Bool, validateOnly: Bool, completion: @escaping AdminCompletion<Void>
    ) {
        let upgrade: Int8 = 1
        let safeDowngrade: Int8 = 2
        let updates = levels.sorted { $0.key < $1.key }.map { name, level in
            UpdateFeaturesRequest.FeatureUpdateKey(
                feature: name, maxVersionLevel: level, upgradeType: isDowngrade ? safeDowngrade : upgrade)
        }
        func outcome(of response: UpdateFeaturesResponse) -> ChangeResult {
            // Up to version 1 a refusal may be in a feature's row alone.
            if response.errorCode == .none, let row = response.results.first(where: { $0.errorCode != .none }) {
                return ChangeResult(row.errorCode, row.errorMessage)
            }
            return ChangeResult(response.errorCode, response.errorMessage)
        }
        let request = UpdateFeaturesRequest(featureUpdates: updates, validateOnly: validateOnly)
        client.change(
            request, subject: "the features", doing: "changing the levels of features", outcome: outcome(of:),
            completion: completion)
    }

    /// Describes the log directories of one broker.
    ///
    /// - Parameter timeout: for all attempts together; nil is the configuration's `callTimeout`.
    public func describeLogDirectories(
        of broker: Int32, timeout: Interval? = nil,
        completion: @escaping (Result<[DescribedLogDirectory], ClientError>) -> Void
    ) {
        var request = DescribeLogDirsRequest()
        request.topics = nil
        client.send(request, to: .node(broker), timeout: timeout, refusal: { $0.errorCode }) {
            result in
            completion(
                result.flatMap { response -> Result<[DescribedLogDirectory], ClientError> in
                    guard response.errorCode == .none else {
                        let what = "describing the log directories of broker \(broker)"
                        return .failure(ClientError(response.errorCode, doing: what))
                    }
                    return .success(response.results.map(DescribedLogDirectory.init))
                })
        }
    }
}

extension DescribeQuorumRequest {
    fileprivate static var ofMetadata: DescribeQuorumRequest {
        var partition = DescribeQuorumRequest.PartitionData()
        partition.partitionIndex = 0
        var topic = DescribeQuorumRequest.TopicData()
        topic.topicName = "__cluster_metadata"
        topic.partitions = [partition]
        var request = DescribeQuorumRequest()
        request.topics = [topic]
        return request
    }
}

extension ClusterFeature {
    fileprivate static func all(in response: ApiVersionsResponse) -> [ClusterFeature] {
        let levels = Dictionary(
            response.finalizedFeatures.map { ($0.name, $0.maxVersionLevel) }, uniquingKeysWith: { first, _ in first })
        let supported = Dictionary(
            response.supportedFeatures.compactMap { feature in
                feature.minVersion <= feature.maxVersion ? (feature.name, feature.minVersion...feature.maxVersion) : nil
            }, uniquingKeysWith: { first, _ in first })
        return Set(levels.keys).union(supported.keys).sorted().map {
            ClusterFeature(name: $0, level: levels[$0], supported: supported[$0])
        }
    }
}

extension DescribedLogDirectory {
    fileprivate init(_ result: DescribeLogDirsResponse.DescribeLogDirsResult) {
        path = result.logDir
        error = result.errorCode == .none ? nil : result.errorCode
        let partitions = result.topics.flatMap(\.partitions)
        partitionCount = partitions.count
        arrivingCount = partitions.count { $0.isFutureKey }
        size = partitions.reduce(0) { $0 &+ $1.partitionSize }
        space = result.totalBytes >= 0 ? (result.totalBytes, result.usableBytes) : nil
        topics = result.topics
        for topic in result.topics {
            for partition in topic.partitions where partition.isUncleanable || !partition.corruptOffsets.isEmpty {
                let id = TopicPartition(topic: topic.name, partition: partition.partitionIndex)
                if partition.isUncleanable { uncleanable.append(id) }
                corruptOffsets += partition.corruptOffsets.filter { $0.first <= $0.last }.map {
                    (partition: id, offsets: $0.first...$0.last)
                }
            }
        }
    }
}
