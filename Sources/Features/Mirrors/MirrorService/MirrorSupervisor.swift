import BrokerCore
import Bytes
import Controller
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import Metadata
import Mirroring
import Partitions
import Runtime

extension MirrorManager {
    /// Serves on shard 0 a command that changes no metadata.
    func serve(_ command: MirrorCommand, then: @escaping (ManageMirrorsResponse) -> Void) {
        peers.call(0, { $0.ownSupervisor.serve(command, then: $1) }, then: then)
    }

    var ownSupervisor: MirrorSupervisor {
        if let supervisor { return supervisor }
        precondition(peers.index == 0, "the supervisor belongs to shard 0")
        let started = MirrorSupervisor(self)
        supervisor = started
        return started
    }
}

/// A broker's part in mirrors beyond single partitions: it gathers their status from all brokers, and commits mirrored
/// offsets. On the controller it also has a `MirrorReconciler` for each mirror that runs.
final class MirrorSupervisor {
    unowned let manager: MirrorManager
    private let offsets: OffsetCommitter
    private(set) var reconcilers: [String: MirrorReconciler] = [:]
    private lazy var dryRuns = MirrorDryRuns(self)
    /// To other brokers, by their addresses.
    private var connections: [BrokerAddress: BrokerConnection] = [:]

    init(_ manager: MirrorManager) {
        self.manager = manager
        offsets = OffsetCommitter(manager.groups, manager.view)
    }

    private var view: ClusterView { manager.view }

    func update() {
        let image = view.image
        let isRegistered = image.brokers[view.nodeID]?.registration.incarnationId == view.context.incarnationID
        let wanted = isRegistered && image.controllerID == view.nodeID ? image.mirrors.settings : [:]
        for (name, reconciler) in reconcilers where wanted[name] != reconciler.settings.texts {
            reconciler.end()
            reconcilers[name] = nil
        }
        for (name, texts) in wanted where reconcilers[name] == nil {
            guard let settings = try? MirrorSettings(texts), settings.state == .running else { continue }
            reconcilers[name] = MirrorReconciler(name, settings, self)
        }
        offsets.keep(only: image.mirrors.settings.keys)
    }

    func end() {
        for reconciler in reconcilers.values { reconciler.end() }
        dryRuns.end()
        for connection in connections.values { connection.shut() }
        (reconcilers, connections) = ([:], [:])
    }

    func serve(_ command: MirrorCommand, then: @escaping (ManageMirrorsResponse) -> Void) {
        let (name, action) = (command.name, MirrorAction(rawValue: command.action))
        if action == .dryRun { return dryRuns.begin(command, then: then) }
        if action == .report { return report(name, then: then) }
        guard view.image.mirrors.settings[name] != nil || name.isEmpty && action == .describe else {
            return then(ManageMirrorsResponse(.noMirror(name)))
        }
        switch action {
        case .storeOffsets, .storeSomeOffsets:
            return offsets.commit(command.offsets, of: name, endsRound: action == .storeOffsets, then: then)
        case .synchronize, .attend:
            guard view.image.controllerID == view.nodeID else {
                return then(ManageMirrorsResponse(.init(.notController, nil)))
            }
            if action == .attend { reconcilers[name]?.attended() } else { reconcilers[name]?.hurry() }
        default: break
        }
        describe(name) { mirrors in
            var response = ManageMirrorsResponse()
            response.mirrors = mirrors
            then(response)
        }
    }

    // MARK: Status

    /// - Parameter name: empty for all mirrors.
    func describe(_ name: String, then: @escaping ([MirrorStatus]) -> Void) {
        let brokers = Set(view.image.brokers.values.filter { !$0.isFenced }.map(\.id) + [view.nodeID]).sorted()
        let gathered = ResultCollector<[MirrorStatus]>(count: brokers.count) { [view] responses in
            let reports = zip(brokers, responses).flatMap { broker, mirrors in
                mirrors.map { (broker: broker, status: $0) }
            }
            then(
                view.image.mirrors.settings.keys.filter { name.isEmpty || $0 == name }.sorted().map { name in
                    MirrorStatus(name, in: view.image, reports: reports.filter { $0.status.name == name })
                })
        }
        for (place, broker) in brokers.enumerated() {
            call(broker, MirrorCommand(.report, name), within: .seconds(2)) { gathered.put($0.mirrors, at: place) }
        }
    }

    /// This broker's part of the status that is not in the metadata.
    private func report(_ name: String, then: @escaping (ManageMirrorsResponse) -> Void) {
        manager.peers.callAll { manager in
            manager.partitions.values.filter { name.isEmpty || $0.topic.mirror == name }.map {
                (mirror: $0.topic.mirror, topic: $0.hosted.id.topic, status: $0.status(on: manager.loop))
            }
        } then: { [self] shards in
            let byMirror = Dictionary(grouping: shards.joined(), by: \.mirror)
            var response = ManageMirrorsResponse()
            response.mirrors = view.image.mirrors.settings.keys.filter { name.isEmpty || $0 == name }.map { mirror in
                var status = reconcilers[mirror]?.status ?? MirrorStatus()
                status.name = mirror
                status.topics = Dictionary(grouping: byMirror[mirror] ?? [], by: \.topic).map { topic, rows in
                    var mirrored = MirroredTopicStatus()
                    (mirrored.name, mirrored.partitions) = (topic, rows.map(\.status))
                    return mirrored
                }
                return status
            }
            then(response)
        }
    }

    /// Sends a command to a broker, which may be this one. Without a response the error is NETWORK_EXCEPTION.
    func call(
        _ broker: NodeID, _ command: MirrorCommand, within time: Interval,
        then: @escaping (ManageMirrorsResponse) -> Void
    ) {
        guard broker != view.nodeID else { return serve(command, then: then) }
        let silence = ManageMirrorsResponse(.init(.networkException, "broker \(broker) does not respond"))
        let listeners = InterBrokerListeners(view.context.configuration)
        guard !manager.hasEnded, let address = view.image.brokers[broker].flatMap(listeners.address) else {
            return then(silence)
        }
        let connection =
            connections[address]
            ?? BrokerConnection(
                endpoint: address, loop: manager.environment.links,
                configuration: .init(clientId: "broker-\(view.nodeID)-mirrors"), seed: 0)
        connections[address] = connection
        connection.send(command, deadline: manager.loop.now + time) { then((try? $0.get()) ?? silence) }
    }
}
