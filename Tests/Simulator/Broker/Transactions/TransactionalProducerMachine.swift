import MartletBytes
import MartletCoordination
import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime
import MartletTransactionCoordinator

/// One instance of a transactional producer after the other. It writes batches and an offset, and then commits, aborts or
/// lets the transaction time out. An instance that is fenced goes on to the end of its transaction.
struct TransactionalProducerMachine {
    typealias Request = ClientRequest<TransactionStep>

    enum Script: Equatable {
        case random
        /// One transaction, step after step, with a record for each partition and an offset.
        case single(isCommit: Bool)
    }

    private struct Transaction {
        let number: Int
        let began: MonotonicTime
        let writes: [TransactionStep]
        /// An earlier EndTxn may have had its effect.
        var isEndInDoubt = false
    }

    let script: Script
    private(set) var identity: TransactionalIdentity
    /// Requests of transactions of version 2 that have ended. They must do no harm on any connection.
    private(set) var staleRequests: [Request] = []
    private(set) var pausedUntil = MonotonicTime(nanoseconds: 0)
    /// Which producer of the run it is.
    private let index: Int
    private var generator: SeededGenerator
    private var instance = 0
    private var sequences: [ClusterModel.Place: Int32] = [:]
    private var transaction: Transaction?
    /// What is left to send. The steps of a stage are under way together, and the next stage waits for them.
    private var stages: [[TransactionStep]] = [
        [.findCoordinator(keyType: 0), .findCoordinator(keyType: 1)], [.initialize],
    ]
    /// Replaces the stages once all requests have a response.
    private var recovery: TransactionStep?
    private var outstanding = 0
    private var retries: Int64 = 0

    init(_ index: Int, _ identity: TransactionalIdentity, _ script: Script, seed: UInt64) {
        (self.index, self.identity, self.script) = (index, identity, script)
        generator = SeededGenerator(seed: seed)
    }

    private var name: String { "producer \(index) (\(identity.id), epoch \(identity.producer.epoch))" }

    // MARK: Requests

    /// What is sent next; nil while the producer waits.
    mutating func next(at now: MonotonicTime, _ model: inout ClusterModel) throws -> Request? {
        guard now >= pausedUntil, !model.places.isEmpty else { return nil }
        if outstanding == 0 { advance(at: now, &model) }
        guard now >= pausedUntil, !stages.isEmpty, let step = stages[0].popLast() else { return nil }
        if step == .initialize { model.transactions.ids[identity.id]?.asked(by: index) }
        if step == .end(isCommit: true) { try requestCommit(&model.transactions) }
        outstanding += 1
        return try identity.request(step, model)
    }

    private mutating func advance(at now: MonotonicTime, _ model: inout ClusterModel) {
        if let step = recovery.take() { stages = [[step]] }
        if stages.first == [] {
            stages.removeFirst()
            if script == .random { hesitate(at: now, calm: model.calmUntil - now) }
        }
        guard stages.isEmpty else { return }
        model.transactions.busyProducers.remove(index)
        guard now >= pausedUntil, script == .random ? !model.transactions.isSettling : transaction == nil else {
            return
        }
        model.transactions.busyProducers.insert(index)
        begin(at: now, &model)
    }

    /// Between two stages the producer may pause, hang for about its timeout, or end.
    private mutating func hesitate(at now: MonotonicTime, calm: Interval) {
        if stages.isEmpty {
            if generator.chance(0.5) { pause(upTo: min(max(100, calm.milliseconds), 60_000), at: now) }
        } else if generator.chance(0.02), instance > 0 {
            if generator.chance(0.7) { pause(upTo: 2 * Int64(identity.timeoutMs), at: now) }
            if generator.chance(0.5) { stages = [[.initialize]] }
        }
    }

    private mutating func pause(upTo milliseconds: Int64, at now: MonotonicTime) {
        pausedUntil = now + .milliseconds(Int64.random(in: 0...milliseconds, using: &generator))
    }

    private mutating func begin(at now: MonotonicTime, _ model: inout ClusterModel) {
        let number = model.transactions.begin()
        // Few transactions share a group, so that a lost offset is seldom hidden by a later one.
        let group = "\(identity.id)-group\(number / 8)"
        var writes: [[TransactionStep]] = []
        if script == .random {
            for _ in 0..<Int.random(in: 1...2, using: &generator) {
                let places = model.places.shuffled(using: &generator).prefix(Int.random(in: 1...3, using: &generator))
                writes.append(places.map { produce(to: $0, in: number, &model) })
            }
        } else {
            writes = model.places.map { [produce(to: $0, in: number, &model)] }
        }
        if script != .random || generator.chance(0.7) {
            let position = Int.random(in: 0...writes.count, using: &generator)
            writes.insert([.commitOffset(number, group: group)], at: position)
            model.transactions.groups[group, default: []].append(number)
        }
        stages = identity.version == .two ? writes : writes.flatMap { [$0.compactMap(\.addition), $0] }
        stages.append([.end(isCommit: script == .random ? generator.chance(0.7) : script == .single(isCommit: true))])
        transaction = Transaction(number: number, began: now, writes: writes.flatMap { $0 })
        model.note("\(name) begins transaction \(number)")
    }

    private mutating func produce(
        to place: ClusterModel.Place, in number: Int, _ model: inout ClusterModel
    ) -> TransactionStep {
        let count = script == .random ? Int.random(in: 1...3, using: &generator) : 1
        let batch = model.makeBatch(
            for: place, count: count, valueSize: 10,
            producer: (identity.producer.id, identity.producer.epoch, sequences[place] ?? 0), transaction: number)
        sequences[place, default: 0] += Int32(count)
        return .produce(place, batch: batch)
    }

    private func requestCommit(_ history: inout TransactionHistory) throws {
        guard let number = transaction?.number, !history.isCommitRequested(number) else { return }
        history.commitRequested(number)
        if instance <= history.ids[identity.id]?.lastFenced ?? 0 {
            try history.learn(number, isCommit: false, from: "its producer was replaced")
        }
    }

    // MARK: Responses

    mutating func received(
        _ response: TransactionStepResponse, to step: TransactionStep, at now: MonotonicTime,
        _ model: inout ClusterModel
    ) throws {
        model.note("\(now.nanoseconds / 1_000): \(name), \(step.name) at \(model.responding): \(response.error)")
        if response.error.isRetriable { return failed(step, isLost: false, at: now, &model) }
        (outstanding, retries) = (outstanding - 1, 0)
        guard response.error == .none else { return try refused(step, response.error, at: now, &model) }
        switch step {
        case .initialize: instance = model.transactions.ids[identity.id]?.granted(to: index) ?? 0
        case .produce(_, let batch): try model.acknowledged(batch, at: response.offset)
        case .end(let isCommit): try ended(isCommit: isCommit, &model)
        default: break
        }
        if let producer = response.producer {
            (identity.producer, sequences) = (producer, [:])
        }
    }

    /// The step is sent again, unless the producer gives up its transaction.
    ///
    /// - Parameter isLost: the request was sent and has no response, so it may still arrive.
    mutating func failed(_ step: TransactionStep, isLost: Bool, at now: MonotonicTime, _ model: inout ClusterModel) {
        (outstanding, retries) = (outstanding - 1, retries + 1)
        stages[0].append(step)
        pause(upTo: min(1 << min(retries, 13), max(200, (model.calmUntil - now).milliseconds)), at: now)
        if step == .initialize { model.transactions.ids[identity.id]?.failed(for: index, isLost: isLost) }
        if step.isEnd { transaction?.isEndInDoubt = true }
        guard isLost else { return }
        model.note("\(now.nanoseconds / 1_000): \(name), \(step.name) has no response")
        guard step.isWrite || step.isEnd, generator.chance(0.3) else { return }
        // With version 1 only a new epoch keeps the lost request out of the next transaction.
        let abort = identity.version == .two && step.isWrite ? TransactionStep.end(isCommit: false) : .bumpEpoch
        recovery = generator.chance(0.5) ? abort : .initialize
    }

    private mutating func ended(isCommit: Bool, _ model: inout ClusterModel) throws {
        guard let transaction else { return }
        try model.transactions.learn(
            transaction.number, isCommit: isCommit, from: "its \(isCommit ? "commit" : "abort") is acknowledged")
        guard identity.version == .two else { return }
        let writes = transaction.writes
        let steps = writes + writes.compactMap(\.addition) + writes.compactMap { $0.marker(isCommit: isCommit) }
        staleRequests =
            try staleRequests.suffix(4) + (steps + [.end(isCommit: isCommit)]).map { try identity.request($0, model) }
    }

    private mutating func refused(
        _ step: TransactionStep, _ error: ErrorCode, at now: MonotonicTime, _ model: inout ClusterModel
    ) throws {
        guard let transaction, hasCause(error, step, age: now - transaction.began, &model) else {
            throw ModelFailure("refusal: \(name) gets \(error) for \(step.name) without cause")
        }
        if step.isWrite || step.isEnd && !transaction.isEndInDoubt {
            try model.transactions.learn(transaction.number, isCommit: false, from: "its producer got \(error)")
        }
        guard !step.isWrite else { return }
        recovery = step.isEnd && generator.chance(0.5) ? .bumpEpoch : .initialize
        pause(upTo: min(max(500, (model.calmUntil - now).milliseconds), 10_000), at: now)
    }

    /// A producer is refused only after its transaction's timeout, or because of another instance.
    private func hasCause(_ error: ErrorCode, _ step: TransactionStep, age: Interval, _ model: inout ClusterModel)
        -> Bool
    {
        let isFencing = error == .producerFenced || error == .invalidProducerEpoch
        guard step != .initialize, isFencing || error == .invalidTxnState && step.isEnd else { return false }
        // Brokers count in whole milliseconds.
        if step != .bumpEpoch, age.milliseconds + 2 >= identity.timeoutMs || model.hasClockJumped { return true }
        return model.transactions.ids[identity.id]?.explainFencing(of: index) == true
    }
}
