import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRemoteStorage
import MartletRuntime

/// JointFreeze, version 0: Martlet's own API, by which distant brokers take the cut of a round together.
enum JointFreezeHandler {
    static func handle(_ context: RequestContext, service: RemoteStorageService) throws {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            return context.respond(JointFreezeResponse(denial))
        }
        let request = try context.decode(JointFreezeRequest.self)
        guard let step = JointFreezeStep(request), request.round > 0, service.setup != nil else {
            return context.respond(JointFreezeResponse(ControllerError(.invalidRequest, "it cannot take that step")))
        }
        let round = RoundID(store: StoreID(UInt64(bitPattern: request.store)), number: request.round)
        let respond: (JointFreezeResponse) -> Void = context.respondLater()
        service.peers.call(0) { service, reply in
            service.jointFreeze.serve(step, of: round, completion: reply)
        } completion: { (outcome: StepResponse) in
            respond(JointFreezeResponse(outcome.problem.map { ControllerError(.kafkaStorageError, $0) }))
        }
    }
}

extension JointFreezeStep {
    /// The values of `JointFreezeRequest.step`.
    fileprivate enum Kind: Int8 { case prepare, freeze, announce }

    fileprivate init?(_ request: JointFreezeRequest) {
        let brokers = request.brokers.map { NodeID($0) }
        switch Kind(rawValue: request.step) {
        case .prepare: self = .prepare(participants: brokers)
        case .freeze: self = .freeze(after: .milliseconds(Int64(max(request.delayMs, 0))))
        case .announce: self = .announce(frozen: brokers)
        case nil: return nil
        }
    }
}

extension JointFreezeRequest {
    init(_ step: JointFreezeStep, of round: RoundID) {
        self.init(store: Int64(bitPattern: round.store.rawValue), round: round.number)
        switch step {
        case .prepare(let participants):
            self.step = JointFreezeStep.Kind.prepare.rawValue
            brokers = participants.map(\.rawValue)
        case .freeze(let delay):
            self.step = JointFreezeStep.Kind.freeze.rawValue
            delayMs = Int32(clamping: delay.milliseconds)
        case .announce(let frozen):
            self.step = JointFreezeStep.Kind.announce.rawValue
            brokers = frozen.map(\.rawValue)
        }
    }
}
