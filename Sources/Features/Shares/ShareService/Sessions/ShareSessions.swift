import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRuntime
import MartletShareDelivery

/// A member of a share group, as the holder of locks.
struct ShareMember: Hashable, Sendable {
    let group: Name
    let id: Name
    /// The ordinal of the connection that has opened its session; nil if it has none, and its locks end only by time.
    var session: UInt64?

    var isSessionless: Bool { session == nil }
}

/// The partitions that a member fetches from this broker (KIP-932).
final class ShareSession {
    let member: ShareMember
    let owner: ActingUser
    /// The same user, as the budgets of sessions know it.
    fileprivate lazy var stateOwner = StateOwner(owner.principal)
    /// The epoch that the next request must have.
    fileprivate var epoch: Int32 = 1
    /// The partitions to fetch from. They take turns at being the first, so that a busy one starves no other.
    fileprivate(set) var partitions: [TopicIDPartition] = []
    /// Every partition that the session ever had, and whether it is still in `partitions`. The member may hold records
    /// of one that it has forgotten.
    fileprivate var known: [TopicIDPartition: Bool] = [:]
    fileprivate(set) var isClosed = false
    /// Whether the member has asked for the session's end, and so has stopped working on its records.
    var isClosedByMember = false
    /// How many of its fetches have no response yet.
    var fetchesUnderWay = 0

    fileprivate init(_ member: ShareMember, owner: ActingUser) {
        self.member = member
        self.owner = owner
    }

    /// Rotates the partitions, applies a request's changes, and returns whether a partition is new.
    fileprivate func update(adding added: [TopicIDPartition], forgetting forgotten: [TopicIDPartition]) -> Bool {
        if !partitions.isEmpty {
            let first = partitions.removeFirst()
            partitions.append(first)
        }
        var hasNewPartitions = false
        for key in added {
            let wasActive = known.updateValue(true, forKey: key) ?? false
            if wasActive { continue }
            partitions.append(key)
            hasNewPartitions = true
        }
        for key in forgotten { known[key]? = false }
        if !forgotten.isEmpty { partitions.removeAll { known[$0] == false } }
        return hasNewPartitions
    }
}

/// The share sessions that the connections of one shard have opened. A session ends with its connection, and releases
/// its records.
final class ShareSessions {
    /// Counts the sessions of all shards.
    private let sessionBudget: StateBudget
    /// Counts the partitions that this shard's sessions know.
    private let partitionBudget = StateBudget(limit: 500_000)
    private let environment: ShareEnvironment
    /// The open sessions, by group and member id: `session` is nil in the keys.
    private var sessions: [ShareMember: ShareSession] = [:]
    private var byConnection: [UInt64: Set<ShareMember>] = [:]

    init(budget: StateBudget, environment: ShareEnvironment) {
        sessionBudget = budget
        self.environment = environment
    }

    var count: Int { sessions.count }

    /// Finds or opens the session of a request, and applies the request to it.
    func resolve(_ request: ShareRequest, context: RequestContext) throws(ShareError) -> (
        session: ShareSession, hasNewPartitions: Bool
    ) {
        let key = ShareMember(group: request.group, id: request.member)
        let added = request.fetch == nil ? [] : request.partitions.map(\.key)
        if request.isSessionless {
            // This session is not registered, and lasts only for the request.
            let session = ShareSession(key, owner: context.actingUser)
            let hasNewPartitions = session.update(adding: added, forgetting: [])
            return (session, hasNewPartitions)
        }
        let session: ShareSession
        if request.opensSession {
            session = try open(key, for: request, context: context)
        } else {
            session = try advance(key, for: request, principal: context.principal)
        }
        let countBefore = session.known.count
        let hasNewPartitions = session.update(adding: added, forgetting: request.fetch?.forgotten ?? [])
        guard hasNewPartitions else { return (session, hasNewPartitions) }
        let addedCount = session.known.count - countBefore
        let hasRoom = partitionBudget.hasRoom(for: addedCount, of: session.stateOwner)
        partitionBudget.add(addedCount, for: session.stateOwner)
        guard hasRoom, session.known.count <= context.limits.partitions else {
            close(session)
            throw refuse(context, because: "the share sessions of the user or the broker have too many partitions")
        }
        return (session, hasNewPartitions)
    }

    /// Ends a session, and releases its records.
    ///
    /// A fetch that is under way may have acquired records that the member will never see. A release would count them
    /// as delivered. So that fetch withdraws them first, and then calls this again.
    func close(_ session: ShareSession) {
        remove(session)
        session.isClosed = true
        guard session.fetchesUnderWay == 0 else { return }
        let member = session.member
        let mayStillWork = !session.isClosedByMember
        let keysByShard = Dictionary(grouping: session.known.keys) { key in
            environment.topics[key.topicID]?.route(key.partition)?.shard
        }
        for (shard, keys) in keysByShard {
            guard let shard else { continue }
            environment.run(on: shard) { $0.host.release(heldBy: member, in: keys, mayStillWork: mayStillWork) }
        }
    }

    func connectionClosed(_ connection: ClientSession) {
        let keys = byConnection.removeValue(forKey: connection.identity.ordinal) ?? []
        for key in keys {
            if let session = sessions[key] { close(session) }
        }
    }

    /// Opens a session. It replaces an earlier one of the same member, and takes over its locks.
    private func open(_ key: ShareMember, for request: ShareRequest, context: RequestContext) throws(ShareError)
        -> ShareSession
    {
        guard request.fetch != nil else { throw ShareError(.invalidShareSessionEpoch) }
        guard request.partitions.allSatisfy(\.acknowledgements.isEmpty) else { throw ShareError(.invalidRequest) }
        let earlier = sessions[key]
        guard earlier != nil || sessionBudget.hasRoom(for: 1, of: context.stateOwner) else {
            throw refuse(context, because: "the user or the broker has used up group.share.max.share.sessions")
        }
        let connection = context.session.identity.ordinal
        let member = ShareMember(group: key.group, id: key.id, session: connection)
        let session = ShareSession(member, owner: context.actingUser)
        if let earlier {
            remove(earlier)
            session.known = earlier.known.mapValues { _ in false }
        }
        sessions[key] = session
        byConnection[connection, default: []].insert(key)
        partitionBudget.add(session.known.count, for: session.stateOwner)
        sessionBudget.add(1, for: session.stateOwner)
        return session
    }

    /// Tells operators that a session has no room, and returns the error for its client.
    private func refuse(_ context: RequestContext, because reason: String) -> ShareError {
        context.session.report(RefusedWrite(topic: nil, error: .shareSessionLimitReached, reason: reason))
        return ShareError(.shareSessionLimitReached)
    }

    /// Finds an open session, checks the request's epoch, and moves on to the next.
    private func advance(_ key: ShareMember, for request: ShareRequest, principal: Principal) throws(ShareError)
        -> ShareSession
    {
        guard let session = sessions[key], session.owner.principal == principal else {
            throw ShareError(.shareSessionNotFound)
        }
        guard request.sessionEpoch == session.epoch || request.closesSession else {
            throw ShareError(.invalidShareSessionEpoch)
        }
        session.epoch = SessionEpoch.next(after: session.epoch)
        return session
    }

    private func remove(_ session: ShareSession) {
        let key = ShareMember(group: session.member.group, id: session.member.id)
        guard sessions[key] === session, let connection = session.member.session else { return }
        sessions[key] = nil
        byConnection[connection]?.remove(key)
        partitionBudget.add(-session.known.count, for: session.stateOwner)
        sessionBudget.add(-1, for: session.stateOwner)
    }
}
