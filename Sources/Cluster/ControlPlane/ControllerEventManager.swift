import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRuntime

/// Decides on the changes of metadata that shards and clients request. A reply is sent when every shard has applied the
/// change.
final class ControllerEventManager {
    /// A change fails if it is still different after this many announcements.
    private static let maximumAnnouncements = 10

    private let loop: EventLoop
    let nodeID: NodeID
    let configuration: BrokerConfiguration
    let drains: LeaderDrains
    private let proposals: ProposalQueue
    private let publisher: MetadataPublisher
    private var controller: Controller
    private var random = ProcessRandomNumberGenerator()
    private var mutations: MutationQuotas

    init(context: BrokerContext, proposals: ProposalQueue, publisher: MetadataPublisher, loop: EventLoop) {
        self.loop = loop
        self.proposals = proposals
        self.publisher = publisher
        drains = LeaderDrains(context: context, loop: loop)
        nodeID = context.nodeID
        configuration = context.configuration
        controller = Controller(configuration: context.configuration)
        mutations = MutationQuotas(window: QuotaWindow(context.configuration.quotas.mutations))
    }

    /// Stores the first records of a new cluster.
    ///
    /// - Parameters:
    ///   - isShared: whether other brokers decide over the same metadata.
    ///   - hasGrown: whether this broker was alone until now.
    ///   - completion: receives whether that succeeded.
    func bootstrap(isShared: Bool, hasGrown: Bool = false, completion: @escaping (Bool) -> Void) {
        decide { controller, random in
            if let pattern = controller.overruledExemption {
                Logger(label: "controller").warning(
                    "removing the stored martlet.topic.policy.exempt.pattern, which would lift this broker's own rules",
                    metadata: ["pattern": "\(pattern)"])
            }
            let records =
                controller.bootstrap(isShared: isShared, hasGrown: hasGrown).records
                + controller.initialUsers(using: &random)
            return Decision(records: records, conclude: completion)
        }
    }

    /// Removes expired delegation tokens from now on. They are refused whether they are removed or not.
    func keepRemovingExpiredTokens() {
        let settings = configuration.sasl.delegationTokens
        guard settings.secretKey != nil else { return }
        loop.schedule(after: .milliseconds(settings.expiryCheckIntervalMs)) { [self] in
            decide { [self] controller, _ in
                Decision(records: controller.removeExpiredTokens(now: loop.expiryTime)) { [self] _ in
                    keepRemovingExpiredTokens()
                }
            }
        }
    }

    /// Registers a broker that is alone. `completion` is called with true when all shards know the registration, or with false
    /// if it could not be stored.
    ///
    /// - Parameter storedAt: when an earlier run has last stored the metadata.
    func registerAlone(
        _ endpoints: [BrokerEndpoint], _ context: BrokerContext, storedAt: WallTime?,
        completion: @escaping (Bool) -> Void
    ) {
        decide { [self] controller, _ in
            var registration = BrokerRegistration(
                brokerId: context.nodeID, incarnationId: context.incarnationID, endpoints: endpoints,
                rack: context.configuration.rack, logDirectories: context.directories.map(\.id))
            registration.lowestLeaderEpoch = .lowest(at: loop.wallTime)
            if let storedAt { registration.elapsedNumbers = ElapsedNumbers(since: storedAt, now: loop.wallTime) }
            return decision(controller.registerBroker(registration)) { epoch in completion(epoch != nil) }
        }
    }

    func autoCreate(
        _ names: [String], announcer: ChangeAuditor.Announcer?, _ reply: @escaping ([String: ErrorCode]) -> Void
    ) {
        decide(announcer: announcer, announced: []) { [self] controller, random in
            let result = controller.autoCreateTopics(names, using: &random)
            return decision(result) { outcome in
                reply(outcome ?? Dictionary(uniqueKeysWithValues: names.map { ($0, .kafkaStorageError) }))
            }
        }
    }

    /// - Parameter reply: gets a block of producer IDs that is allocated only once; nil if the allocation could not be
    ///   stored.
    func allocateProducerIDs(_ reply: @escaping (Range<Int64>?) -> Void) {
        decide { [self] controller, _ in
            let epoch = controller.image.brokers[nodeID]?.epoch ?? .unknown
            return decision(controller.allocateProducerIds(brokerId: nodeID, brokerEpoch: epoch)) { outcome in
                if case .success(let block) = outcome { reply(block) } else { reply(nil) }
            }
        }
    }

    /// Stores a decision once the leaders that it replaces have drained.
    func decide(_ body: @escaping (Controller, inout ProcessRandomNumberGenerator) -> Decision) {
        decide(drained: [], deadline: nil, body)
    }

    /// A decision with hand-overs leaves the queue while the leaders drain, so that a failure meanwhile is handled at once.
    /// It is then made again, and may name other successors.
    ///
    /// - Parameter deadline: nil until the first leader is asked.
    private func decide(
        drained: Set<HandOver>, deadline: MonotonicTime?,
        _ body: @escaping (Controller, inout ProcessRandomNumberGenerator) -> Decision
    ) {
        decideWithoutDrain { [self] controller, random in
            var decision = body(controller, &random)
            let waiting = controller.image.handOvers(in: decision.records).filter { !drained.contains($0) }
            guard !waiting.isEmpty, decision.postpone == nil else { return decision }
            let deadline = deadline ?? loop.now + LeaderDrains.timeout
            guard loop.now < deadline else {
                drains.warn(of: waiting, because: "the successors have not caught up in time")
                return decision
            }
            decision.postpone = { [self, conclude = decision.conclude] in
                drains.ask(for: waiting, in: controller.image) { [self] settled in
                    guard !drains.hasEnded else { return conclude(false) }
                    decide(drained: drained.union(settled), deadline: deadline, body)
                }
            }
            return decision
        }
    }

    /// For a decision that replaces leaders whose logs cannot be used.
    func decideWithoutDrain(_ body: @escaping (Controller, inout ProcessRandomNumberGenerator) -> Decision) {
        proposals.add { [self] image in
            controller.image = image
            return body(controller, &random)
        }
    }

    /// Stores a decision only if all its changes were announced in the audit. Otherwise announces the rest, and decides again.
    ///
    /// Other decisions go on meanwhile, since the audit's topic may need one. So a single announcement would not do:
    ///
    /// 1. A client removes all rules of a user, and the removal of the only rule is announced.
    /// 2. Somebody adds a second rule.
    /// 3. The decision is made again, and removes both.
    private func decide(
        announcer: ChangeAuditor.Announcer?, announced: Set<String>, round: Int = 0,
        _ body: @escaping (Controller, inout ProcessRandomNumberGenerator) -> Decision
    ) {
        guard let announcer else { return decide(body) }
        decide { [self] controller, random in
            var decision = body(controller, &random)
            let changes = decision.records.compactMap { $0.announcement(over: controller.image) }
            let missing = changes.filter { !announced.contains($0) }
            guard !missing.isEmpty else { return decision }
            decision.postpone = { [self, conclude = decision.conclude] in
                guard round < ControllerEventManager.maximumAnnouncements else { return conclude(false) }
                let resume = loop.expect { [self] (_: Void) in
                    decide(announcer: announcer, announced: announced.union(missing), round: round + 1, body)
                }
                announcer(missing) { resume(()) }
            }
            return decision
        }
    }

    /// - Parameter reply: gets the result's reply; nil if its records were not stored.
    func decision<Reply>(
        _ result: ControllerResult<Reply>, needsNewestImage: Bool = false, _ reply: @escaping (Reply?) -> Void
    ) -> Decision {
        Decision(records: result.records, needsNewestImage: needsNewestImage) { [publisher] isStored in
            if isStored, !result.records.isEmpty {
                publisher.whenNewestIsApplied { reply(result.reply) }
            } else {
                reply(isStored ? result.reply : nil)
            }
        }
    }
}

extension ControllerEventManager: DecisionMaker {
    func decide<Reply>(
        announcer: ChangeAuditor.Announcer?,
        _ body: @escaping (Controller, inout ProcessRandomNumberGenerator) -> ControllerResult<Reply>,
        reply: @escaping @Sendable (Reply?, ProposedChange) -> Void
    ) {
        decide(announcer: announcer, announced: []) { [self] controller, random in
            let result = body(controller, &random)
            return decision(result, needsNewestImage: true) {
                reply($0, ProposedChange(base: controller.image, records: result.records, isConfirmed: $0 != nil))
            }
        }
    }

    func decide<Response: ChangeResponse>(
        within limit: MutationLimit?, announcer: ChangeAuditor.Announcer?,
        _ body: @escaping (Controller, inout ProcessRandomNumberGenerator, (Int) -> Bool) -> ControllerResult<Response>,
        reply: @escaping @Sendable (Response, ProposedChange) -> Void
    ) {
        decide(announcer: announcer, announced: []) { [self] controller, random in
            let now = loop.now
            var budget = limit.map { mutations.budget($0.quota, isStrict: $0.isStrict, now: now) }
            var result = body(controller, &random) { budget?.permits($0) ?? true }
            if let budget { result.reply.throttleTimeMs = Int32(clamping: budget.throttleMs) }
            let response = result.reply
            let settled = budget
            let decision = decision(result) { [proposals, base = controller.image, records = result.records] stored in
                var refusal = response
                refusal.notStored(because: proposals.problem)
                reply(stored ?? refusal, ProposedChange(base: base, records: records, isConfirmed: stored != nil))
            }
            return Decision(records: decision.records, needsNewestImage: true) { [self] isStored in
                // The decision may have been made several times, but counts once against the quota.
                if let settled { mutations.settle(settled, now: now) }
                decision.conclude(isStored)
            }
        }
    }
}
