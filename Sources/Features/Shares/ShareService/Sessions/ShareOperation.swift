import Authorization
import BrokerCore
import Bytes
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions
import Runtime
import ShareDelivery

/// A ShareFetch or a ShareAcknowledge.
struct ShareRequest {
    /// The session epoch that closes a session.
    static let finalEpoch: Int32 = -1

    let group: Name
    let member: Name
    let epoch: Int32
    let isSessionless: Bool
    let mayRenew: Bool
    let partitions: [(key: PartitionKey, acknowledgements: [AcknowledgementRun.Batch])]
    var forgotten: [PartitionKey] = []
    /// nil for ShareAcknowledge.
    var fetch: (demand: Acquisition.Demand, bytes: Int, wait: Interval)?
    var skipsGaps = false
}

/// Serves a `ShareRequest` on the shard of its connection. The acknowledgements go out first; then the shards are asked in turn until one has
/// records. It responds when it has those or its time is up, and the acknowledgements are durable.
final class ShareOperation {
    /// The outcome for one partition.
    struct Row {
        var records: SharedRecords
        var acknowledgeError: ShareError?
    }

    private enum Phase {
        /// A shard is being asked. `isDue` if the time is up, or another request waits.
        case asking(isWoken: Bool, isDue: Bool)
        case waiting
        case fetched
    }

    private let manager: ShareManager
    private let context: RequestContext
    private let session: ShareSession
    private let respond: ([Row]) -> Void
    private var order: ShareFetchOrder?
    /// `isWaiting` if the fetch may be waiting in these partitions.
    private var shards: [(index: ShardIndex, keys: [PartitionKey], isWaiting: Bool)] = []
    private var rows: [PartitionKey: Row] = [:]
    private var phase = Phase.fetched
    /// The fetch, and each partition's acknowledgements.
    private var outstanding = 1
    private var timer: DeadlineToken?
    private var readable: [UUID: Bool] = [:]

    /// - Parameter respond: sends the response.
    /// - Throws: if the whole request is refused.
    static func start(
        _ request: ShareRequest, _ context: RequestContext, _ manager: ShareManager, respond: @escaping ([Row]) -> Void
    ) throws(ShareError) {
        guard context.may(.read, .group(request.group.text)) else { throw ShareError(.groupAuthorizationFailed) }
        guard (1...ShareGroupHeartbeatRequest.longestMemberID).contains(request.member.text.utf8.count) else {
            throw ShareError(.invalidRequest)
        }
        let (session, hasNewPartitions) = try manager.sessions.resolve(request, context)
        context.session.beginBusy()
        let operation = ShareOperation(manager, context, session, respond)
        operation.acknowledge(request)
        if request.epoch == ShareRequest.finalEpoch { manager.sessions.close(session) }
        guard let fetch = request.fetch, !fetch.demand.isMet, !session.isClosed else { return operation.finishPart() }
        operation.order = ShareFetchOrder(
            id: manager.makeFetchID(), member: session.member, demand: fetch.demand, bytes: fetch.bytes,
            hasNewPartitions: hasNewPartitions, skipsGaps: request.skipsGaps)
        session.fetchesUnderWay += 1
        operation.fetch(wait: fetch.wait, listsAll: request.epoch == 0)
    }

    private init(
        _ manager: ShareManager, _ context: RequestContext, _ session: ShareSession,
        _ respond: @escaping ([Row]) -> Void
    ) {
        (self.manager, self.context, self.session, self.respond) = (manager, context, session, respond)
    }

    /// A partition has records.
    func wake() {
        switch phase {
        case .asking(_, let isDue): phase = .asking(isWoken: true, isDue: isDue)
        case .waiting where FetchingClient(context).isAbandoned || session.isClosed: finishFetch()
        case .waiting:
            phase = .asking(isWoken: false, isDue: false)
            askShard(0)
        case .fetched: break
        }
    }

    func endWait() {
        switch phase {
        case .asking: phase = .asking(isWoken: false, isDue: true)
        case .waiting: finishFetch()
        case .fetched: break
        }
    }

    private func shard(of key: PartitionKey) throws(ShareError) -> ShardIndex {
        guard let topic = context.topics[key.topicID] else { throw ShareError(.unknownTopicId) }
        if readable[topic.id] == nil { readable[topic.id] = context.may(.read, .topic(topic.name)) }
        guard readable[topic.id] == true else { throw ShareError(.topicAuthorizationFailed) }
        guard let route = topic.route(key.partition) else { throw ShareError(.unknownTopicOrPartition) }
        guard route.leader == context.topics.nodeID else { throw ShareError(.notLeaderOrFollower) }
        return route.shard
    }

    private subscript(key: PartitionKey) -> Row {
        get { rows[key] ?? Row(records: SharedRecords(key: key)) }
        set { rows[key] = newValue }
    }

    private func acknowledge(_ request: ShareRequest) {
        let named = request.partitions.filter { !$0.acknowledgements.isEmpty || request.fetch == nil }
        for (key, parts) in Dictionary(grouping: named, by: \.key) {
            do throws(ShareError) {
                let (shard, runs) = try (
                    shard(of: key),
                    AcknowledgementRun.runs(of: parts.flatMap(\.acknowledgements), mayRenew: request.mayRenew)
                )
                outstanding += 1
                manager.peers.call(
                    shard, { [member = session.member] in $0.host.acknowledge(runs, in: key, by: member, then: $1) }
                ) { [self] error in
                    self[key].acknowledgeError = error
                    finishPart()
                }
            } catch {
                self[key].acknowledgeError = error
            }
        }
    }

    private func fetch(wait: Interval, listsAll: Bool) {
        var isDue = wait <= .zero || session.partitions.isEmpty
        for key in session.partitions {
            do {
                let shard = try shard(of: key)
                if let place = shards.firstIndex(where: { $0.index == shard }) {
                    shards[place].keys.append(key)
                } else {
                    shards.append((shard, [key], false))
                }
                if listsAll { self[key].records.error = .none }
            } catch {
                (self[key].records.error, isDue) = (error.code, true)
            }
        }
        phase = .asking(isWoken: false, isDue: isDue)
        if let order { manager.operations[order.id.number] = self }
        FetchingClient(context).onInterruption { [self] in endWait() }
        if !isDue { timer = context.shard.loop.schedule(after: wait) { [self] in endWait() } }
        askShard(0)
    }

    private func askShard(_ place: Int) {
        guard place < shards.count, var order else { return finishRound() }
        guard checkPermissionsAgain() else { return finishFetch() }
        order.partitions = shards[place].keys
        manager.peers.call(shards[place].index, { [order] in $0.host.fetch(order, then: $1) }) {
            [self] (results: [SharedRecords]) in
            for result in results { self[result.key].records = result }
            let hasAcquired = results.contains { $0.error == .none }
            shards[place].isWaiting = !hasAcquired
            if !results.isEmpty { endWait() }
            if hasAcquired { finishFetch() } else { askShard(place + 1) }
        }
    }

    /// Returns false if a permission was revoked while the fetch waited. A topic's partitions then get their error. The refusal of the
    /// group is left to the next request: an error of the whole response would hide the outcome of this one's acknowledgements.
    private func checkPermissionsAgain() -> Bool {
        guard context.sees(.read, .group(session.member.group.text)) else { return false }
        var revoked: Set<UUID> = []
        for (id, wasReadable) in readable where wasReadable {
            guard let topic = context.topics[id], !context.sees(.read, .topic(topic.name)) else { continue }
            revoked.insert(id)
        }
        guard !revoked.isEmpty else { return true }
        for key in shards.flatMap(\.keys) where revoked.contains(key.topicID) {
            self[key].records.error = .topicAuthorizationFailed
        }
        return false
    }

    private func finishRound() {
        guard case .asking(let isWoken, isDue: false) = phase else { return finishFetch() }
        order?.hasNewPartitions = false
        phase = .waiting
        if isWoken { wake() }
    }

    private func finishFetch() {
        guard let order else { preconditionFailure("only a fetch waits") }
        phase = .fetched
        manager.operations[order.id.number] = nil
        if let timer = timer.take() { context.shard.loop.cancel(timer) }
        for (shard, keys, isWaiting) in shards where isWaiting {
            manager.peers.call(shard, { $1($0.host.endWait(order.id, of: order.member.group, in: keys)) }, then: {})
        }
        finishPart()
    }

    /// Takes back what the fetch has acquired, so that it does not count as delivered.
    private func withdrawAcquisitions() {
        for shard in shards {
            for key in shard.keys {
                guard let acquisition = rows[key]?.records.acquisition else { continue }
                self[key].records = SharedRecords(key: key)
                manager.peers.call(
                    shard.index,
                    { [group = session.member.group] in $1($0.host.withdraw(acquisition, of: group, in: key)) },
                    then: {})
            }
        }
    }

    private func finishPart() {
        outstanding -= 1
        guard outstanding == 0 else { return }
        if order != nil {
            if FetchingClient(context).isAbandoned || session.isClosed { withdrawAcquisitions() }
            session.fetchesUnderWay -= 1
            if session.isClosed { manager.sessions.close(session) }
        }
        respond(rows.values.sorted { $0.records.key.partition < $1.records.key.partition })
        context.session.finishBusy()
    }
}
