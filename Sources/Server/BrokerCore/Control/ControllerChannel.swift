import Bytes
import Controller
import KafkaProtocol
import MartletLogging
import Partitions
import Quotas
import Replication
import Runtime

/// Connects one shard with the control plane: sends the changes that it requests, and keeps the producer IDs that it
/// was allocated.
package final class ControllerChannel {
    private static let reservedIDs = 500

    private let loop: EventLoop
    let autoCreatesTopics: Bool
    private var log = LimitedLogger(Logger(label: "broker"), limit: 1)
    /// Set before the first connection.
    package var control: Mailbox<ControlMessage>?
    /// The blocks of producer IDs that this shard can still hand out. None of them is empty.
    private var producerIDs: [Range<Int64>] = []
    /// Callers that wait for the next block of producer IDs; nil if none has been requested.
    private var waitingForIDs: [(Int64?) -> Void]?
    /// Whether `reservedIDs` are kept in reserve, so that producers can start while etcd is unreachable.
    var reservesProducerIDs = false { didSet { refill() } }
    /// Topics that the control plane is creating on demand.
    private var autoCreating: Set<String> = []

    init(loop: EventLoop, autoCreatesTopics: Bool) {
        self.loop = loop
        self.autoCreatesTopics = autoCreatesTopics
    }

    /// Submits a change to the controller. `then` runs when every shard has applied it.
    ///
    /// - Parameters:
    ///   - limit: the quota on creating and removing partitions; nil if there is none.
    ///   - decision: before it creates or removes partitions, it asks its last argument whether the quota permits that
    ///     number.
    package func decide<Response: ChangeResponse>(
        within limit: MutationLimit?,
        _ decision:
            @escaping @Sendable (Controller, inout ProcessRandomNumberGenerator, (Int) -> Bool) ->
            ControllerResult<Response>,
        then: @escaping (Response, ProposedChange) -> Void
    ) {
        let decided = loop.expect(then)
        control?.post(.decide { $0.decide(within: limit, decision) { decided(($0, $1)) } })
    }

    /// The same for a decision whose reply is no response of Kafka's protocol. `then` gets nil if the change was not stored.
    package func decide<Reply>(
        _ decision: @escaping @Sendable (Controller, inout ProcessRandomNumberGenerator) -> ControllerResult<Reply>,
        then: @escaping (Reply?, ProposedChange) -> Void
    ) {
        let decided = loop.expect(then)
        control?.post(.decide { $0.decide(decision) { decided(($0, $1)) } })
    }

    /// Proposes changes of in-sync replicas. `then` receives the partitions whose change was refused.
    func changeInSyncReplicas(_ changes: [InSyncProposal], then: @escaping (Set<PartitionKey>) -> Void) {
        control?.post(.changeInSyncReplicas(changes, reply: loop.expect(then)))
    }

    /// Removes this broker from the in-sync replicas of partitions, where others are in sync.
    func leaveInSyncReplicas(_ partitions: [PartitionKey]) { control?.post(.leaveInSyncReplicas(partitions)) }

    /// Turns a broker that is alone into the first one of a cluster, or the last one of a cluster into one that is alone. `then` gets
    /// the reason if it is not that.
    ///
    /// - Parameter store: the address of the etcd that gets the metadata; nil for the broker's own disk.
    package func moveMetadata(to store: String?, isTrial: Bool, then: @escaping (ControllerError?) -> Void) {
        control?.post(.move(to: store, isTrial: isTrial, reply: loop.expect(then)))
    }

    /// Restores this broker's metadata to an etcd that has lost it. `then` receives the reason if that is not done.
    package func recoverMetadata(isTrial: Bool, then: @escaping (ControllerError?) -> Void) {
        control?.post(.recover(isTrial: isTrial, reply: loop.expect(then)))
    }

    // MARK: Topics that are created on demand

    /// Auto-creates topics that a client named. The current response says that they do not exist; a retry finds them.
    ///
    /// - Parameter each: is given the name of each new topic.
    func create(_ names: [String], each: @escaping (String) -> Void) {
        let fresh = names.filter { autoCreating.insert($0).inserted }
        guard !fresh.isEmpty else { return }
        let reply = loop.expect { [unowned self] (outcome: [String: ErrorCode]) in
            created(outcome)
            for name in fresh where outcome[name] == ErrorCode.none { each(name) }
        }
        control?.post(.autoCreate(fresh, reply: reply))
    }

    /// Requests the creation of an internal topic.
    package func create(_ internalTopic: String) { create([internalTopic]) { _ in } }

    func isCreating(_ name: String) -> Bool { autoCreating.contains(name) }

    private func created(_ outcome: [String: ErrorCode]) {
        autoCreating.subtract(outcome.keys)
        let failed = outcome.filter { $0.value != .none && $0.value != .topicAlreadyExists }
        guard !failed.isEmpty else { return }
        let first = failed.sorted { $0.key < $1.key }.prefix(3).map { "\($0.key) (\($0.value))" }
        log.warning(
            "topics could not be created on demand", at: loop.nowMs,
            metadata: ["count": .init(failed.count), "first": "\(first.joined(separator: ", "))"])
    }

    // MARK: Producer ids

    /// Passes a producer ID to `then` that was never used before; nil if the metadata cannot be stored.
    package func nextProducerID(_ then: @escaping (Int64?) -> Void) {
        guard !producerIDs.isEmpty else {
            requestBlock()
            waitingForIDs?.append(then)
            return
        }
        let id = producerIDs[0].removeFirst()
        producerIDs.removeAll(where: \.isEmpty)
        refill()
        then(id)
    }

    private func refill() {
        if reservesProducerIDs, producerIDs.map(\.count).reduce(0, +) < ControllerChannel.reservedIDs { requestBlock() }
    }

    private func requestBlock() {
        guard waitingForIDs == nil else { return }
        waitingForIDs = []
        control?.post(.producerIDs(reply: loop.expect { [unowned self] in received($0) }))
    }

    private func received(_ block: Range<Int64>?) {
        if let block { producerIDs.append(block) }
        for then in waitingForIDs.take() ?? [] { if block == nil { then(nil) } else { nextProducerID(then) } }
    }
}
