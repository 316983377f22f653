import MartletKafkaClientCore
import MartletKafkaConnections
import MartletNetworking

/// Has a running broker store its metadata in an etcd that has lost it, and waits until the others follow.
package struct OnlineRecovery {
    package enum Event {
        /// The offset of the newest record in a broker's metadata; nil if the broker does not respond.
        case examined(broker: Int32, offset: Int64?)
        /// The recovery stops this broker.
        case newerThanSource(broker: Int32, source: Int32)
        case stored(source: Int32)
    }

    package enum Outcome {
        /// There is no connection to any broker.
        case unreachable(ClientError)
        /// The chosen broker does not respond or, if none was chosen, no broker does.
        case noSource
        /// No source was chosen, and a broker that does not respond may have newer metadata than `newest`.
        case uncertainSource(newest: Int32)
        /// The end of a dry run.
        case wouldStore(source: Int32)
        /// The metadata is stored, but this broker does not follow it yet.
        case lagging(broker: Int32)
        case recovered
    }

    /// The offset of the newest record in the metadata of each broker that responds.
    private typealias Offsets = [Int32: Int64]

    /// How long the brokers may take to follow the recovered metadata.
    private static let followTimeout = Interval.seconds(30)

    private let client: Client
    private let from: Int32?
    private let isDryRun: Bool
    private let report: (Event) -> Void

    /// - Parameter from: the broker whose metadata is stored; nil for the one with the newest.
    package init(from: Int32?, isDryRun: Bool, client: Client, report: @escaping (Event) -> Void) {
        self.from = from
        self.isDryRun = isDryRun
        self.client = client
        self.report = report
    }

    package func start(completion: @escaping AdminCompletion<Outcome>) {
        client.describeCluster(topics: []) { result in
            switch result {
            case .success(let cluster):
                let brokers = cluster.brokers.keys.sorted()
                client.admin.cluster.metadataOffsets(of: brokers[...]) {
                    choose(among: brokers, $0, completion: completion)
                }
            case .failure(let error) where error.isOfConnection: completion(.success(.unreachable(error)))
            case .failure(let error): completion(.failure(error))
            }
        }
    }

    private func choose(among brokers: [Int32], _ offsets: Offsets, completion: @escaping AdminCompletion<Outcome>) {
        for broker in brokers { report(.examined(broker: broker, offset: offsets[broker])) }
        let newest = brokers.first { offsets[$0] == offsets.values.max() }
        guard let source = from ?? newest, let offset = offsets[source] else { return completion(.success(.noSource)) }
        store(from: source, isDryRun: true, else: completion) {
            guard from != nil || offsets.count == brokers.count else {
                return completion(.success(.uncertainSource(newest: source)))
            }
            for broker in offsets.filter({ $0.value > offset }).keys.sorted() {
                report(.newerThanSource(broker: broker, source: source))
            }
            if isDryRun { return completion(.success(.wouldStore(source: source))) }
            store(from: source, isDryRun: false, else: completion) {
                report(.stored(source: source))
                let following = offsets.filter { $0.value <= offset }.keys.sorted()
                let deadline = client.loop.now + Self.followTimeout
                client.admin.cluster.awaitMetadata(upTo: offset + 1, at: following, deadline: deadline) { late in
                    guard let late else { return completion(.success(.recovered)) }
                    completion(.success(.lagging(broker: late)))
                }
            }
        }
    }

    private func store(
        from broker: Int32, isDryRun: Bool, else completion: @escaping AdminCompletion<Outcome>,
        onSuccess: @escaping () -> Void
    ) {
        client.admin.settings.recoverMetadata(
            from: broker, isDryRun: isDryRun, completion: orFail(completion) { onSuccess() })
    }
}
