import BrokerCore
import Bytes
import KafkaProtocol
import Metadata
import Partitions
import Runtime
import ShareDelivery
import Synchronization

/// Who holds locks.
struct ShareMember: Hashable, Sendable {
    let group: Name
    let id: Name
    /// The ordinal of the connection that has opened its session; nil if it has none, and its locks end only by time.
    var session: UInt64?
}

/// What the share sessions of all shards have together.
package final class ShareSessionCounts: Sendable {
    fileprivate let sessions = Atomic(0)
}

/// The partitions that a member fetches from this broker (KIP-932).
final class ShareSession {
    let member: ShareMember
    fileprivate let owner: Principal
    /// The next request has this one.
    fileprivate var epoch: Int32 = 1
    /// They take turns at being the first.
    fileprivate(set) var partitions: [PartitionKey] = []
    /// Whether each is in `partitions`. The member may hold records of one that it has forgotten.
    fileprivate var known: [PartitionKey: Bool] = [:]
    fileprivate(set) var isClosed = false
    /// How many of its fetches have no response yet.
    var fetchesUnderWay = 0

    fileprivate init(_ member: ShareMember, owner: Principal) { (self.member, self.owner) = (member, owner) }

    /// - Returns: whether a partition is new.
    fileprivate func update(adding added: [PartitionKey], forgetting forgotten: [PartitionKey]) -> Bool {
        let fresh = added.filter { known.updateValue(true, forKey: $0) != true }
        if !partitions.isEmpty { partitions.append(partitions.removeFirst()) }
        partitions += fresh
        for key in forgotten { known[key]? = false }
        if !forgotten.isEmpty { partitions.removeAll { known[$0] == false } }
        return !fresh.isEmpty
    }
}

/// The share sessions that the connections of one shard have opened. A session ends with its connection, and releases its records.
final class ShareSessions {
    /// Of all sessions together.
    private static let maximumPartitions = 500_000

    private let counts: ShareSessionCounts
    private let environment: ShareEnvironment
    /// The keys have no session.
    private var sessions: [ShareMember: ShareSession] = [:]
    private var byConnection: [UInt64: Set<ShareMember>] = [:]
    private var partitionCount = 0

    init(_ counts: ShareSessionCounts, _ environment: ShareEnvironment) {
        (self.counts, self.environment) = (counts, environment)
    }

    var count: Int { sessions.count }

    /// Finds or opens the session of a request, and applies the request to it.
    func resolve(_ request: ShareRequest, _ context: RequestContext) throws(ShareError) -> (
        session: ShareSession, hasNewPartitions: Bool
    ) {
        let key = ShareMember(group: request.group, id: request.member)
        let added = request.fetch == nil ? [] : request.partitions.map(\.key)
        guard !request.isSessionless else {
            let session = ShareSession(key, owner: context.principal)
            return (session, session.update(adding: added, forgetting: []))
        }
        let session =
            try request.epoch == 0 ? open(key, request, context) : find(key, epoch: request.epoch, context.principal)
        let before = session.known.count
        let hasNew = session.update(adding: added, forgetting: request.forgotten)
        partitionCount += session.known.count - before
        guard !hasNew || partitionCount <= Self.maximumPartitions && session.known.count <= context.limits.partitions
        else {
            close(session)
            throw ShareError(.shareSessionLimitReached)
        }
        return (session, hasNew)
    }

    /// Ends a session, and releases its records.
    ///
    /// A fetch that is under way may have acquired records that the member will never see. A release would count them as
    /// delivered. So that fetch withdraws them first, and then calls this again.
    func close(_ session: ShareSession) {
        remove(session)
        session.isClosed = true
        guard session.fetchesUnderWay == 0 else { return }
        for (shard, keys) in Dictionary(
            grouping: session.known.keys, by: { environment.topics[$0.topicID]?.route($0.partition)?.shard })
        {
            if let shard {
                environment.peers.call(
                    shard, { [member = session.member] in $1($0.host.release(member, in: keys)) }, then: {})
            }
        }
    }

    func connectionClosed(_ connection: ClientSession) {
        for key in byConnection.removeValue(forKey: connection.identity.ordinal) ?? [] { sessions[key].map(close) }
    }

    private func open(_ key: ShareMember, _ request: ShareRequest, _ context: RequestContext) throws(ShareError)
        -> ShareSession
    {
        guard request.fetch != nil else { throw ShareError(.invalidShareSessionEpoch) }
        guard request.partitions.allSatisfy(\.acknowledgements.isEmpty) else { throw ShareError(.invalidRequest) }
        let (earlier, connection) = (sessions[key], context.session.identity.ordinal)
        guard earlier != nil || counts.sessions.load(ordering: .relaxed) < environment.settings.maximumSessions else {
            throw ShareError(.shareSessionLimitReached)
        }
        earlier.map(remove)
        let session = ShareSession(
            ShareMember(group: key.group, id: key.id, session: connection), owner: context.principal)
        session.known = earlier?.known.mapValues { _ in false } ?? [:]
        sessions[key] = session
        byConnection[connection, default: []].insert(key)
        partitionCount += session.known.count
        counts.sessions.add(1, ordering: .relaxed)
        return session
    }

    private func find(_ key: ShareMember, epoch: Int32, _ principal: Principal) throws(ShareError) -> ShareSession {
        guard let session = sessions[key], session.owner == principal else { throw ShareError(.shareSessionNotFound) }
        guard epoch == session.epoch || epoch == ShareRequest.finalEpoch else {
            throw ShareError(.invalidShareSessionEpoch)
        }
        session.epoch = session.epoch == .max ? 1 : session.epoch + 1
        return session
    }

    private func remove(_ session: ShareSession) {
        let key = ShareMember(group: session.member.group, id: session.member.id)
        guard sessions[key] === session, let connection = session.member.session else { return }
        sessions[key] = nil
        byConnection[connection]?.remove(key)
        partitionCount -= session.known.count
        counts.sessions.subtract(1, ordering: .relaxed)
    }
}
