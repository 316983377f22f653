import MartletBytes
import MartletEtcdStore
import MartletMetadata
import MartletModelSupport

/// What is in the log of an etcd model, read by a log without faults, and what the brokers were told of it.
final class EtcdLogTruth {
    private let client: EtcdModelClient
    private let log: EtcdMetadataLog
    private let follower = MetadataFollower()
    /// The image after each entry, by the end offset of the entry.
    private var images: [Int64: ClusterImage] = [0: .empty]
    /// The values of all stored proposals.
    private var stored: Set<String> = []
    /// Proposals that got "not stored".
    private var refused: Set<String> = []
    private(set) var failure: ModelFailure?

    init(_ cluster: EtcdModelCluster) {
        client = EtcdModelClient(cluster, hasFaults: false)
        log = EtcdMetadataLog(
            client, timers: client, random: SeededGenerator(seed: cluster.generator.next()),
            settings: EtcdModelCluster.logSettings)
        log.follow(take) {}
    }

    var image: ClusterImage { follower.image }

    /// The log of an etcd that was restored. It has the same entries up to `end`.
    convenience init(_ cluster: EtcdModelCluster, restored earlier: EtcdLogTruth, to end: Int64) {
        earlier.client.isDead = true
        self.init(cluster)
        images = earlier.images.filter { $0.key <= end }
    }

    private func take(_ delivery: MetadataDelivery) {
        follower.receive(delivery)
        if let problem = follower.failure { fail("the log itself is broken: \(problem)") }
        images[follower.image.position.offset + 1] = follower.image
        guard case .entries(let entries) = delivery else { return }
        for entry in entries {
            guard let value = ProposedChange.value(of: entry.batch.records) else { continue }
            if !stored.insert(value).inserted { fail("\(value) is stored twice") }
            if refused.contains(value) { fail("\(value) is stored, but its proposer was told that it is not") }
        }
    }

    // MARK: Checks

    /// Checks that a broker's image is that of the log at the same position.
    func check(_ other: MetadataFollower, _ name: String) {
        if let problem = other.failure { return fail("\(name) cannot follow: \(problem)") }
        guard let image = images[other.image.position.offset + 1] else {
            return fail("\(name) is at \(other.image.position), the log at \(follower.image.position)")
        }
        guard image == other.image else { return fail("\(name) has another image at \(other.image.position)") }
    }

    func check(_ outcome: ProposalOutcome, of value: String?, _ follower: MetadataFollower, _ name: String) {
        switch outcome {
        case .stored(let position):
            if let value, !stored.contains(value) { fail("\(name) was told that \(value) is stored, but it is not") }
            if follower.image.position.offset < position.offset { fail("\(name) was told of \(position) too early") }
        case .overtaken, .refused:
            guard let value else { return }
            if stored.contains(value) { fail("\(name) was told that \(value) is not stored, but it is") }
            refused.insert(value)
        case .failed: break
        }
    }

    func fail(_ description: String) { failure = failure ?? ModelFailure(description) }
}

/// A change of the metadata with a value that no other change has.
struct ProposedChange {
    let records: [MetadataRecord]

    init(number: Int, count: Int, size: Int) {
        records = (0..<count).map { index in
            let value = "\(number)" + String(repeating: "v", count: size)
            return .configuration(ConfigurationRecord(resource: .topic("t"), key: "key\(index)", value: value))
        }
    }

    /// The value of a change, from its records.
    static func value(of records: [MetadataRecord]) -> String? {
        guard case .configuration(let record)? = records.first else { return nil }
        return record.value
    }
}
