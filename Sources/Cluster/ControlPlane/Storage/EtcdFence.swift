import MartletBrokerCore
import MartletEtcdGateway
import MartletEtcdStore
import MartletLogging
import MartletRuntime

/// Ends the use of an etcd whose cluster was recovered into another etcd. Otherwise:
///
/// 1. Two of three machines are cut off. The operator replaces them, and recovers the metadata into a new etcd.
/// 2. They return, and their members are a majority of the former etcd.
/// 3. Their brokers serve a second cluster, and acknowledge the records of clients that still name them.
///
/// The first broker whose endpoints lead to both stores the fence in the former etcd. So it also holds for brokers that reach
/// only that etcd, and for every later start.
final class EtcdFence {
    /// An endpoint that has served a read, which needs a majority.
    private struct Endpoint {
        let gateway: EtcdGateway
        let etcdID: String?
        let log: LogGeneration?
        /// The epoch of the newest log that has replaced this endpoint's; nil if none is known.
        var successorEpoch: Int32?

        var url: String { gateway.endpointURLs[0] }
        var isReplaced: Bool { successorEpoch != nil }

        func findingSuccessor(among endpoints: [Endpoint]) -> Endpoint {
            guard let log else { return self }
            let elsewhere = endpoints.filter { $0.etcdID != etcdID }.compactMap(\.log)
            let later = elsewhere.filter { $0.clusterID == log.clusterID && $0.epoch > log.epoch }
            var endpoint = self
            endpoint.successorEpoch = later.map(\.epoch).max() ?? log.successorEpoch
            return endpoint
        }
    }

    private static let interval = Interval.seconds(1)

    private let gateway: EtcdGateway
    private let endpointGateways: [EtcdGateway]
    private let prefix: String
    private let address: String
    private let loop: EventLoop
    private var isEnded = false

    init(_ gateway: EtcdGateway, settings: ClusterSettings, loop: EventLoop) {
        self.gateway = gateway
        self.loop = loop
        endpointGateways = gateway.splitByEndpoint()
        prefix = settings.address.prefix
        address = settings.store
    }

    /// - Parameter completion: gets an error if the endpoints lead to a fenced log, or to two etcd clusters.
    func checkStart(completion: @escaping (StartupError?) -> Void) {
        poll { [self] endpoints in
            if endpoints.contains(where: \.isReplaced) { return completion(fencedError) }
            guard Set(endpoints.map(\.etcdID)).count > 1 else { return completion(nil) }
            completion(error(because: "belong to different etcd clusters"))
        }
    }

    /// Polls until `end`, or until the log that this broker follows is fenced.
    ///
    /// - Parameter ownEpoch: gives the controller epoch of the broker's metadata.
    func watch(ownEpoch: @escaping () -> Int32, onFenced: @escaping (StartupError) -> Void) {
        poll { [self] endpoints in
            guard !isEnded else { return }
            let successorEpochs = endpoints.compactMap(\.successorEpoch)
            if successorEpochs.contains(where: { $0 > ownEpoch() }) { return onFenced(fencedError) }
            // A broker of the recovered cluster keeps the replaced machines as endpoints until its next start.
            gateway.avoid(endpoints.filter(\.isReplaced).map(\.url))
            loop.schedule(after: Self.interval) { [self] in watch(ownEpoch: ownEpoch, onFenced: onFenced) }
        }
    }

    func end() { isEnded = true }

    /// Reads all endpoints, and stores the fences that are missing.
    private func poll(completion: @escaping ([Endpoint]) -> Void) {
        let responses = ResultCollector<Endpoint?>(count: endpointGateways.count) { [self] responses in
            let responding = responses.compactMap { $0 }
            let endpoints = responding.map { $0.findingSuccessor(among: responding) }
            storeFences(in: endpoints) { completion(endpoints) }
        }
        for (index, single) in endpointGateways.enumerated() {
            single.run(LogGeneration.read(prefix: prefix), at: nil) { result in
                let endpoint = result.map {
                    Endpoint(gateway: single, etcdID: $0.etcdID, log: LogGeneration($0.response))
                }
                responses.put(try? endpoint.get(), at: index)
            }
        }
    }

    private func storeFences(in endpoints: [Endpoint], completion: @escaping () -> Void) {
        let writes = ResultCollector<Void>(count: endpoints.count) { _ in completion() }
        for (index, endpoint) in endpoints.enumerated() {
            guard endpoint.log?.successorEpoch == nil, let epoch = endpoint.successorEpoch else {
                writes.put((), at: index)
                continue
            }
            Logger(label: "cluster").warning(
                "the etcd from before a recovery works again: it is fenced, so that its brokers stop",
                metadata: ["endpoint": "\(endpoint.url)"])
            // After a failure, the next poll of any broker tries again.
            endpoint.gateway.run(LogGeneration.fence(prefix: prefix, successorEpoch: epoch)) { _ in
                writes.put((), at: index)
            }
        }
    }

    private var fencedError: StartupError { error(because: "lead to an etcd that a recovery has replaced") }

    private func error(because reason: String) -> StartupError {
        StartupError(
            .identity,
            "the endpoints in \(address) \(reason). If this machine was replaced, take it off the network. "
                + "Otherwise correct martlet.metadata.store")
    }
}
