import MartletBytes
import MartletKafkaProtocol
import MartletModelSupport

/// An idempotent producer of one partition. It sends a batch again until the batch is acknowledged. Each batch is in the log at most
/// once.
struct IdempotentProducerMachine: ClientMachine {
    enum Purpose: Sendable {
        case identity
        case batch(Int)
    }

    private struct Queued {
        let number: Int
        let sequence: Int32
        var isInFlight = false
        /// It was sent before, and may be in the log.
        var isInDoubt = false
    }

    static let breaksConnections = true

    private let version: Int16
    private var generator: SeededGenerator
    private var identity: (id: Int64, epoch: Int16)?
    private var place: ClusterModel.Place?
    private var nextSequence: Int32 = 0
    /// Oldest first. What is in flight stands before what is not.
    private var queue: [Queued] = []
    /// Something was refused: nothing is sent until all that is in flight has a response.
    private var isRecovering = false
    /// The broker knows the identity in this partition, and takes its sequences in order only.
    private var isKnown = false
    private(set) var isMisdirected = false

    init(seed: UInt64) {
        generator = SeededGenerator(seed: seed)
        version = Int16.random(in: 3...12, using: &generator)
    }

    mutating func connected(_ model: inout ClusterModel) { isMisdirected = false }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>? {
        guard let place = place ?? model.places.randomElement(using: &generator) else { return nil }
        self.place = place
        guard let identity else { return outstanding == 0 ? try askForIdentity() : nil }
        if isRecovering, outstanding > 0 { return nil }
        isRecovering = false
        guard outstanding < (isKnown ? 5 : 1), generator.chance(0.5) else { return nil }
        if !queue.contains(where: { !$0.isInFlight }) { add(to: place, identity, &model) }
        guard let index = queue.firstIndex(where: { !$0.isInFlight }) else { return nil }
        queue[index].isInFlight = true
        let number = queue[index].number
        let request = try ClientRequest<[Int]>.produce([number], acks: -1, version: version, &model)
        return ClientRequest(.produce, version: version, .batch(number)) { $0.write(request.body) }
    }

    private func askForIdentity() throws -> ClientRequest<Purpose> {
        var request = InitProducerIdRequest()
        request.transactionalId = nil
        request.transactionTimeoutMs = 60_000
        return try ClientRequest(request, version: 3, .identity)
    }

    private mutating func add(
        to place: ClusterModel.Place, _ identity: (id: Int64, epoch: Int16), _ model: inout ClusterModel
    ) {
        let count = Int.random(in: 1...3, using: &generator)
        let number = model.makeBatch(
            for: place, count: count, valueSize: Int.random(in: 0...100, using: &generator),
            producer: (identity.id, identity.epoch, nextSequence))
        queue.append(Queued(number: number, sequence: nextSequence))
        nextSequence += Int32(count)
    }

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel
    ) throws {
        guard case .batch(let number) = request.purpose else { return try identityReceived(body, request.version) }
        let sent = ClientRequest<[Int]>(.produce, version: request.version, [number]) { _ in }
        guard let response = try sent.outcomes(body, model).first?.result,
            let index = queue.firstIndex(where: { $0.number == number })
        else { return }
        switch response.errorCode {
        case .none:
            try model.acknowledged(number, at: response.baseOffset)
            isKnown = true
            queue.remove(at: index)
        case .outOfOrderSequenceNumber where index == 0 && !isRecovering: try sequenceRefused(number, &model)
        default:
            model.note("batch \(number): \(response.errorCode)")
            queue[index].isInFlight = false
            queue[index].isInDoubt = true
            isRecovering = true
            if response.errorCode == .notLeaderOrFollower { isMisdirected = true }
        }
    }

    private mutating func identityReceived(_ body: UnsafeRawBufferPointer, _ version: Int16) throws {
        var cursor = ByteCursor(body)
        let response = try InitProducerIdResponse(from: &cursor, version: version)
        guard response.errorCode == .none else { return }
        identity = (response.producerId, response.producerEpoch)
        isKnown = false
        nextSequence = 0
    }

    /// The broker may have forgotten all but the last batch of a producer, so what is sent again can be out of order. Then the
    /// producer begins anew, without what is in doubt.
    private mutating func sequenceRefused(_ number: Int, _ model: inout ClusterModel) throws {
        guard queue[0].isInDoubt else {
            throw ModelFailure("batch \(number) follows what was acknowledged, and is refused as out of order")
        }
        model.note("batch \(number) is given up")
        queue = []
        identity = nil
        place = nil
    }

    mutating func lost(_ purposes: [Purpose], _ model: inout ClusterModel) {
        for index in queue.indices where queue[index].isInFlight {
            queue[index].isInFlight = false
            queue[index].isInDoubt = true
        }
        isRecovering = false
    }
}
