import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRemoteStorage
import MartletRuntime

/// A broker's part in the cut of brokers that are far apart. It runs on shard 0.
///
/// Each broker announces its freeze to all others, and releases itself when it has all announcements. So every freeze begins
/// before any ends, which gives them a common instant. That takes one way between two brokers, whereas a release by the
/// driver takes a round trip. The delays only help the freezes to overlap: a wrong one makes the point partial.
final class JointFreeze {
    private static let timeout = Interval.milliseconds(1_500)

    private struct Attempt {
        let round: RoundID
        let others: [NodeID]
        /// The brokers that are not known to be frozen, including this one.
        var awaited: Set<NodeID>
        /// That of the step `freeze`, once it has arrived.
        var completion: ((StepResponse) -> Void)?
    }

    let connections: PeerConnections
    private unowned let service: RemoteStorageService
    private let loop: EventLoop
    private var attempt: Attempt?

    init(service: RemoteStorageService, loop: EventLoop) {
        self.service = service
        self.loop = loop
        connections = PeerConnections(purpose: "freeze", context: service.view.context, loop: loop)
    }

    private var nodeID: NodeID { service.view.nodeID }

    func serve(_ step: JointFreezeStep, of round: RoundID, completion: @escaping (StepResponse) -> Void) {
        switch step {
        case .prepare(let participants):
            if let attempt { fail(attempt.round, because: "another round has begun") }
            let all = Set(participants + [nodeID])
            attempt = Attempt(round: round, others: all.filter { $0 != nodeID }.sorted(), awaited: all)
            // The handshakes of a new connection would take longer than a freeze lasts.
            announce(frozen: [], in: round) { completion(StepResponse()) }
        case .freeze(let delay):
            guard attempt?.round == round, attempt?.completion == nil else {
                return completion(StepResponse(problem: "it is not prepared for this round"))
            }
            attempt?.completion = completion
            loop.schedule(after: min(delay, Self.timeout)) { [self] in freeze(for: round) }
            loop.schedule(after: Self.timeout) { [self] in fail(round, because: "it has not heard from all brokers") }
        case .announce(let frozen):
            noteFrozen(frozen, in: round)
            completion(StepResponse())
        }
    }

    private func freeze(for round: RoundID) {
        guard attempt?.round == round else { return }
        service.freezeShards(for: round) { [self] response in
            if let problem = response.problem { return fail(round, because: problem) }
            announce(frozen: [nodeID], in: round) {}
            noteFrozen([nodeID], in: round)
        }
    }

    /// A failed request needs no report, because its receiver then misses the announcement.
    private func announce(frozen: [NodeID], in round: RoundID, completion: @escaping () -> Void) {
        let request = JointFreezeRequest(.announce(frozen: frozen), of: round)
        let receivers = (attempt?.others ?? []).compactMap {
            connections.connection(to: service.view.image.brokers[$0])
        }
        let responses = ResultCollector<Void>(count: receivers.count) { _ in completion() }
        for (index, receiver) in receivers.enumerated() {
            receiver.send(request, deadline: loop.now + Self.timeout) { _ in responses.put((), at: index) }
        }
    }

    private func noteFrozen(_ brokers: [NodeID], in round: RoundID) {
        guard attempt?.round == round else { return }
        attempt?.awaited.subtract(brokers)
        guard attempt?.awaited.isEmpty == true, let completion = attempt?.completion else { return }
        attempt = nil
        service.releaseShards(of: round, completion: completion)
    }

    /// The shards end their freezes by themselves.
    private func fail(_ round: RoundID, because problem: String) {
        guard attempt?.round == round else { return }
        let failed = attempt.take()
        failed?.completion?(StepResponse(problem: problem))
    }
}
