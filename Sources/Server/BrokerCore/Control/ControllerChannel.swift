import MartletBytes
import MartletController
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletReplication
import MartletRuntime

/// Connects one shard with the control plane: sends the changes that it requests, and keeps the producer IDs that it
/// was allocated.
package final class ControllerChannel {
    /// A request to create a topic on demand. Later callers share it, if they are audited alike. Otherwise the audit's
    /// request for its own topic could join that of a client, which waits until that very topic has stored its line.
    private struct Creation: Hashable {
        let topic: String
        let isAudited: Bool
    }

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
    /// The requests to which the control plane has not replied yet.
    private var creations: Set<Creation> = []

    init(loop: EventLoop, autoCreatesTopics: Bool) {
        self.loop = loop
        self.autoCreatesTopics = autoCreatesTopics
    }

    /// Submits a change to the controller. `completion` runs when every shard has applied it.
    ///
    /// - Parameters:
    ///   - limit: the quota on creating and removing partitions; nil if there is none.
    ///   - auditor: audits the change, before and after it is stored; nil for the broker's own changes.
    ///   - decision: before it creates or removes partitions, it asks its last argument whether the quota permits that
    ///     number.
    package func decide<Response: ChangeResponse>(
        within limit: MutationLimit?, auditor: ChangeAuditor? = nil,
        _ decision:
            @escaping @Sendable (Controller, inout ProcessRandomNumberGenerator, (Int) -> Bool) ->
            ControllerResult<Response>,
        completion: @escaping (Response) -> Void
    ) {
        let decided = expectDecision(auditor: auditor, completion: completion)
        control?.post(
            .decide { [announcer = auditor?.announcer] maker in
                maker.decide(within: limit, announcer: announcer, decision) { response, change in
                    decided((response, change))
                }
            })
    }

    /// The same for a decision whose reply is no response of Kafka's protocol. `completion` gets nil if the change was
    /// not stored.
    package func decide<Reply>(
        auditor: ChangeAuditor? = nil,
        _ decision: @escaping @Sendable (Controller, inout ProcessRandomNumberGenerator) -> ControllerResult<Reply>,
        completion: @escaping (Reply?) -> Void
    ) {
        let decided = expectDecision(auditor: auditor, completion: completion)
        control?.post(
            .decide { [announcer = auditor?.announcer] maker in
                maker.decide(announcer: announcer, decision) { reply, change in decided((reply, change)) }
            })
    }

    /// Returns the callback for the control plane, which has the outcome audited and passed to `completion`.
    private func expectDecision<Value: Sendable>(
        auditor: ChangeAuditor?, completion: @escaping (Value) -> Void
    ) -> @Sendable ((Value, ProposedChange)) -> Void {
        loop.expect { (value: Value, change: ProposedChange) in
            auditor?.report(change.auditTexts, isConfirmed: change.isConfirmed)
            completion(value)
        }
    }

    /// Proposes changes of in-sync replicas. `completion` receives the partitions whose change was refused.
    func changeInSyncReplicas(_ changes: [InSyncProposal], completion: @escaping (Set<TopicIDPartition>) -> Void) {
        control?.post(.changeInSyncReplicas(changes, reply: loop.expect(completion)))
    }

    /// Removes this broker from the in-sync replicas of partitions, where others are in sync.
    func leaveInSyncReplicas(_ partitions: [TopicIDPartition]) { control?.post(.leaveInSyncReplicas(partitions)) }

    /// Turns a single broker into the first one of a cluster, or the last one of a cluster into a single broker.
    /// `completion` gets the reason if that fails.
    ///
    /// - Parameter store: the address of the etcd that gets the metadata; nil for the broker's own disk.
    package func moveMetadata(to store: String?, isDryRun: Bool, completion: @escaping (ControllerError?) -> Void) {
        control?.post(.move(to: store, isDryRun: isDryRun, reply: loop.expect(completion)))
    }

    /// Restores this broker's metadata to an etcd that has lost it. `completion` receives the reason if that is not
    /// done.
    package func recoverMetadata(isDryRun: Bool, completion: @escaping (ControllerError?) -> Void) {
        control?.post(.recover(isDryRun: isDryRun, reply: loop.expect(completion)))
    }

    /// Has the members of etcd polled. That takes some seconds if one of them does not respond.
    package func survey(completion: @escaping (MembershipSurvey) -> Void) {
        control?.post(.survey(reply: loop.expect(completion)))
    }

    // MARK: Topics that are created on demand

    /// Auto-creates topics that a client named. The current response says that they do not exist; a retry finds them.
    func create(_ names: [String], auditor: ChangeAuditor?) {
        var fresh: [Creation] = []
        for name in names {
            let creation = Creation(topic: name, isAudited: auditor != nil)
            guard !creations.contains(creation) else { continue }
            creations.insert(creation)
            fresh.append(creation)
        }
        guard !fresh.isEmpty else { return }
        let topics = fresh.map(\.topic)
        let reply = loop.expect { [unowned self] (outcome: [String: ErrorCode]) in
            creations.subtract(fresh)
            warnOfFailures(in: outcome)
            let new = topics.filter { outcome[$0] == ErrorCode.none }
            auditor?.report(new.map { MetadataRecord.auditText(creating: $0) }, isConfirmed: true)
        }
        control?.post(.autoCreate(topics, announcer: auditor?.announcer, reply: reply))
    }

    /// Requests the creation of a topic that the broker itself needs.
    package func create(_ internalTopic: String) { create([internalTopic], auditor: nil) }

    func isCreating(_ name: String) -> Bool {
        creations.contains(Creation(topic: name, isAudited: false))
            || creations.contains(Creation(topic: name, isAudited: true))
    }

    /// Logs why a topic was not created on demand, where no response has room for the reason.
    package func warnOfFailedCreation(of topic: String, reason: String?) {
        log.warning(
            "a topic could not be created on demand", at: loop.now,
            metadata: ["topic": "\(topic)", "reason": "\(reason ?? "unknown")"])
    }

    private func warnOfFailures(in outcome: [String: ErrorCode]) {
        let failed = outcome.filter { $0.value != .none && $0.value != .topicAlreadyExists }
        guard !failed.isEmpty else { return }
        let first = failed.sorted { $0.key < $1.key }.prefix(3).map { "\($0.key) (\($0.value))" }
        log.warning(
            "topics could not be created on demand", at: loop.now,
            metadata: ["count": .init(failed.count), "first": "\(first.joined(separator: ", "))"])
    }

    // MARK: Producer ids

    /// Passes a producer ID to `completion` that was never used before; nil if the metadata cannot be stored.
    package func nextProducerID(_ completion: @escaping (Int64?) -> Void) {
        guard !producerIDs.isEmpty else {
            requestBlock()
            waitingForIDs?.append(completion)
            return
        }
        let id = producerIDs[0].removeFirst()
        producerIDs.removeAll(where: \.isEmpty)
        refill()
        completion(id)
    }

    private func refill() {
        guard reservesProducerIDs else { return }
        let available = producerIDs.map(\.count).reduce(0, +)
        if available < ControllerChannel.reservedIDs { requestBlock() }
    }

    private func requestBlock() {
        guard waitingForIDs == nil else { return }
        waitingForIDs = []
        let reply = loop.expect { [unowned self] (block: Range<Int64>?) in received(block) }
        control?.post(.producerIDs(reply: reply))
    }

    private func received(_ block: Range<Int64>?) {
        let waiting = waitingForIDs.take() ?? []
        guard let block else {
            for completion in waiting { completion(nil) }
            return
        }
        producerIDs.append(block)
        for completion in waiting { nextProducerID(completion) }
    }
}
