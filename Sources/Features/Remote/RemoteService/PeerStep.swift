import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRemoteStorage
import MartletRuntime
import MartletTransactionService

/// The values of `BackupRoundRequest.step` for `JointFreeze` and `TransactionOutcomes`. They need format level 2.
enum PeerStep: Int8 {
    case prepareFreeze = 64
    case freezeJointly
    case announceFreeze
    case resolveTransactions
}

extension BackupRoundRequest {
    init(_ step: JointFreezeStep, of round: RoundID) {
        self.init(store: Int64(bitPattern: round.store.rawValue), round: round.number)
        switch step {
        case .prepare(let participants):
            self.step = PeerStep.prepareFreeze.rawValue
            brokers = participants.map(\.rawValue)
        case .freeze(let delay):
            self.step = PeerStep.freezeJointly.rawValue
            freezeDelayMs = Int32(clamping: delay.milliseconds)
        case .announce(let frozen):
            self.step = PeerStep.announceFreeze.rawValue
            brokers = frozen.map(\.rawValue)
        }
    }
}

extension RemoteStorageService {
    func serve(_ step: PeerStep, of request: BackupRoundRequest, respond: @escaping (BackupRoundResponse) -> Void) {
        let round = RoundID(store: StoreID(UInt64(bitPattern: request.store)), number: request.round)
        let brokers = request.brokers.map { NodeID($0) }
        let freezeStep: JointFreezeStep
        switch step {
        case .prepareFreeze: freezeStep = .prepare(participants: brokers)
        case .freezeJointly: freezeStep = .freeze(after: .milliseconds(Int64(max(request.freezeDelayMs, 0))))
        case .announceFreeze: freezeStep = .announce(frozen: brokers)
        case .resolveTransactions:
            return transactions.coordinators.resolve(request.openTransactions, completion: respond)
        }
        peers.call(0) { service, reply in
            service.jointFreeze.serve(freezeStep, of: round, completion: reply)
        } completion: { (outcome: StepResponse) in
            respond(BackupRoundResponse(outcome.problem.map { ControllerError(.kafkaStorageError, $0) }))
        }
    }
}
