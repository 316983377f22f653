import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletSchemaRegistry

/// Reads `_schemas-0` from its leader, in *rounds*: each reads up to the high watermark that the leader has when it begins.
///
/// A caller waits for a round that begins after its call, and so sees every change acknowledged before.
package final class RegistryReader {
    /// Each fetch makes a new version of the image, and so copies a part of it.
    private static let fetchBytes: Int32 = 16 << 20

    /// The result of the last complete round; nil before the first, and after the log has lost records.
    package private(set) var replay: RegistryReplay? { didSet { published(replay?.image) } }
    /// nil while the topic does not exist, or has no leader.
    private(set) var leader: (any SchemasLeader)?
    /// Why the last round failed; nil if it did not.
    package private(set) var obstacle: String?
    var published: (RegistryImage?) -> Void = { _ in }

    private let loop: EventLoop
    private let view: ClusterView
    private let host: PartitionHost
    private lazy var links = SocketClientLoop(loop, context: view.context)
    private var term: SchemasTerm?
    /// Where the log starts, once the leader of this term has confirmed that its high watermark is current.
    private var logStart: Int64?
    /// The round under way. Responses for another one are dropped.
    private var round: Round?
    private var waiting: [Awaited<Bool>] = []

    private final class Round {
        let waiting: [Awaited<Bool>]
        var end: Int64?

        init(_ waiting: [Awaited<Bool>]) { self.waiting = waiting }
    }

    init(loop: EventLoop, view: ClusterView, host: PartitionHost) {
        self.loop = loop
        self.view = view
        self.host = host
        metadataChanged()
    }

    /// - Parameter completion: receives whether `replay` has all that was committed before this call.
    package func catchUp(within time: Interval, completion: @escaping (_ isCurrent: Bool) -> Void) {
        waiting.append(Awaited(on: loop, within: time, else: { false }, completion: completion))
        loop.perform { [self] in beginRound() }
    }

    // MARK: Terms

    func metadataChanged() {
        let entry = host.topics[SchemasTerm.topic]
        guard let entry, let route = entry.route(0) else { return enter(nil, nil) }
        let configuration = view.configurationAtStart
        let listeners = InterBrokerListeners(configuration)
        let isHere = route.leader == view.nodeID
        let term = SchemasTerm(
            topicID: entry.id, leader: route.leader, epoch: route.leaderEpoch,
            address: isHere ? nil : view.image.brokers[route.leader].flatMap(listeners.address))
        if let address = term.address, let broker = view.image.brokers[route.leader] {
            let leader = view.context.identity.broker(broker.id, incarnation: broker.registration.incarnationId)
            enter(term, RemoteSchemasLeader(term, at: address, expecting: leader, from: view.nodeID, links))
        } else {
            enter(term, isHere ? LocalSchemasLeader(term, on: route.shard, host) : nil)
        }
    }

    /// The broker stops.
    func end() { leader.take()?.shut() }

    private func enter(_ next: SchemasTerm?, _ makeLeader: @autoclosure () -> (any SchemasLeader)?) {
        guard next != term else { return }
        if next?.topicID != term?.topicID { replay = nil }
        waiting += round.take()?.waiting ?? []
        end()
        term = next
        leader = makeLeader()
        logStart = nil
        obstacle = nil
        loop.perform { [self] in beginRound() }
    }

    // MARK: Rounds

    private func beginRound() {
        guard round == nil else { return }
        let round = Round(waiting.filter { !$0.isFinished })
        waiting = []
        guard !round.waiting.isEmpty else { return }
        self.round = round
        guard term != nil else {
            let isInformed = Set(view.context.status.troubles).isDisjoint(with: [
                .metadataUnavailable, .metadataStopped,
            ])
            return isInformed ? complete(newReplay(from: 0)) : fail("without etcd it is not known whether it exists")
        }
        guard let leader else { return fail("it has no leader") }
        if let logStart { return fetch(behind: replay ?? newReplay(from: logStart), in: round) }
        leader.findStart { [self] error, start in
            guard self.round === round else { return }
            guard error == .none else { return fail(error) }
            logStart = start
            fetch(behind: replay ?? newReplay(from: start), in: round)
        }
    }

    private func newReplay(from offset: Int64) -> RegistryReplay {
        RegistryReplay(from: offset, restoreMark: view.image.remote.firstProducerID)
    }

    private func fetch(behind read: RegistryReplay, in round: Round) {
        guard self.round === round, let leader else { return }
        if let end = round.end, read.nextOffset >= end { return complete(read) }
        var wanted = FetchPartition(
            index: 0, fetchOffset: read.nextOffset, partitionMaxBytes: RegistryReader.fetchBytes)
        wanted.currentLeaderEpoch = leader.term.epoch.rawValue
        wanted.lastFetchedEpoch = read.lastEpoch
        leader.fetch(wanted) { [self] in if self.round === round { apply($0, behind: read, in: round) } }
    }

    private func apply(_ fetched: FetchedSchemas, behind read: RegistryReplay, in round: Round) {
        let header = fetched.header
        if header.errorCode == .offsetOutOfRange || header.divergingEpoch != nil {
            replay = nil
            logStart = nil
            return fail("its log has lost records, and is read anew")
        }
        let isCorrupt = header.errorCode == .corruptMessage
        if !isCorrupt {
            guard header.errorCode == .none else { return fail(header.errorCode) }
            guard read.nextOffset < header.highWatermark else { return complete(read) }
            round.end = round.end ?? header.highWatermark
        }
        loop.run(on: view.pool) {
            Result {
                var read = read
                if isCorrupt {
                    read.skipCorruptRecord()
                } else {
                    try fetched.batches().withUnsafeBytes { read.apply($0, end: header.highWatermark) }
                }
                return read
            }
        } completion: { [self] result in
            switch result {
            case .success(let read): fetch(behind: read, in: round)
            case .failure(let error): if self.round === round { fail("\(error)") }
            }
        }
    }

    private func complete(_ read: RegistryReplay) {
        let log = Logger(label: "registry")
        let skipped = read.image.skippedRecords - (replay?.image.skippedRecords ?? 0)
        if skipped > 0 {
            log.error(
                "damaged records of _schemas were skipped",
                metadata: ["count": .init(skipped), "last": "\(read.lastProblem ?? "")"])
        }
        if replay == nil, read.image.schemaCount > 0 {
            log.info(
                "loaded schemas",
                metadata: ["schemas": .init(read.image.schemaCount), "subjects": .init(read.image.subjectCount)])
        }
        if replay?.nextOffset != read.nextOffset { replay = read }
        obstacle = nil
        for waiter in round.take()?.waiting ?? [] { waiter.finish(true) }
        loop.perform { [self] in beginRound() }
    }

    private func fail(_ error: ErrorCode) { fail("the request to broker \(term?.leader ?? .none) ends with \(error)") }

    private func fail(_ reason: String) {
        obstacle = reason
        waiting += round.take()?.waiting ?? []
        loop.schedule(after: .milliseconds(20)) { [self] in beginRound() }
    }
}
