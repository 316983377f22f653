import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking
import MartletRecords

/// The request of a worker that waits for records, and its response.
package protocol SessionlessReceiver: AnyObject {
    /// Adds a record to the response. Returns false if that is full, which an empty one never is.
    func add(_ record: ConsumedRecord, of partition: TopicIDPartition, deliveryCount: Int16) -> Bool

    /// Returns why no response can have the record, or nil if one can. Such a record is rejected with that reason.
    func reasonToReject(_ record: ConsumedRecord) -> String?

    /// Finds out whether the worker is still there, and may still get records. After false, `respond` is not called.
    func checkWorker(completion: @escaping (_ isWaiting: Bool) -> Void)

    /// Sends the response.
    ///
    /// - Parameter result: the milliseconds for which the records are locked. It is a failure only if there are none.
    func respond(with result: Result<Int32, ClientError>, completion: @escaping (_ wasSent: Bool) -> Void)
}

/// Takes records for one response to a worker. Each offset that it acquires is sent, withdrawn, rejected, or acknowledged as a gap.
///
/// It asks the leaders of the topic in rounds, until one has records or the time is up. The first round does not wait.
/// The worker is checked after each round, and before it gets records.
package final class SessionlessTake {
    private struct Leader {
        let node: Int32
        let partitions: Set<TopicIDPartition>
    }

    /// With several leaders, each in turn is given so long to come up with records.
    private static let shortestWait = Interval.milliseconds(100)
    /// A single leader is given so long, after which the worker is checked.
    private static let longestWait = Interval.seconds(1)
    /// How much longer than its wait a fetch may take.
    private static let responseTimeout = Interval.seconds(7)
    private static let maximumRequestedOffsets: Int32 = 1_024

    private let member: SessionlessMember
    private let receiver: any SessionlessReceiver
    private let limit: Int32
    private let deadline: MonotonicTime
    private let completion: (ClientError?) -> Void
    private var leaders: [Leader] = []
    private var isFirstRound = true
    /// It grows beyond `limit` while a leader hands out only gaps, so that a long run of them takes few requests.
    private var requestedOffsets: Int32
    /// The records in the response. All are from one fetch.
    private var added: [(partition: TopicIDPartition, offset: Int64)] = []
    private var acknowledgementError: ClientError?

    private var client: Client { member.client }

    /// - Parameters:
    ///   - limit: the most records that the receiver gets.
    ///   - completion: is called when the client is not used any more; with an error if unsent offsets may still be locked.
    package init(
        by member: SessionlessMember, for receiver: any SessionlessReceiver, limit: Int32,
        until deadline: MonotonicTime,
        completion: @escaping (ClientError?) -> Void
    ) {
        self.member = member
        self.receiver = receiver
        self.limit = limit
        self.deadline = deadline
        self.completion = completion
        requestedOffsets = limit
    }

    /// Begins with a topic that the client knows. The take retains itself until it ends.
    package func start(topic: String) {
        guard let known = client.metadata.topics[topic] else {
            return respondWithoutRecords(.failure(.topicDeleted(topic)))
        }
        for case (let node?, let partitions) in Dictionary(grouping: known.partitions, by: \.leader) {
            let keys = partitions.map { TopicIDPartition(topicID: known.id, partition: $0.index) }
            leaders.append(Leader(node: node, partitions: Set(keys)))
        }
        leaders.shuffle(using: &client.generator)
        startRound()
    }

    private func startRound() {
        ask(leaders[...], outcome: .failure(ClientError(.leaderUnavailable, "no partition of the topic has a leader")))
    }

    /// - Parameter outcome: of the round so far. It is a success if that of any leader was.
    private func ask(_ remaining: ArraySlice<Leader>, outcome: Result<Int32, ClientError>) {
        guard let leader = remaining.first else { return finishRound(outcome) }
        fetch(from: leader) { [self] result in
            if added.isEmpty {
                ask(remaining.dropFirst(), outcome: outcome.flatMapError { _ in result })
            } else {
                deliver(result, from: leader)
            }
        }
    }

    private func finishRound(_ outcome: Result<Int32, ClientError>) {
        guard case .success = outcome, isFirstRound || client.loop.now < deadline else {
            return respondWithoutRecords(outcome)
        }
        isFirstRound = false
        receiver.checkWorker { [self] isWaiting in
            if isWaiting { startRound() } else { finish() }
        }
    }

    private var nextWait: Interval {
        if isFirstRound { return .zero }
        if leaders.count > 1 { return Self.shortestWait }
        return min(max(deadline - client.loop.now, Self.shortestWait), Self.longestWait)
    }

    private func fetch(from leader: Leader, completion: @escaping (Result<Int32, ClientError>) -> Void) {
        // A throttled connection is not read. The fetch would time out here, and acquire records for nobody later.
        if let end = client.shareFetchesThrottledUntil[leader.node], end - client.loop.now > Self.longestWait {
            return completion(
                .failure(ClientError(.broker(.throttlingQuotaExceeded), "the quota for reading is used up")))
        }
        let wait = nextWait
        var request = ShareFetchRequest(group: member.group, member: member.id, adding: leader.partitions)
        request.isSessionless = true
        request.maxRecords = requestedOffsets
        request.maxWaitMs = Int32(clamping: wait.milliseconds)
        request.maxBytes = 1 << 20
        request.topics[0].partitions.shuffle(using: &client.generator)
        let route = Route.leader(of: leader.partitions.compactMap(client.partition), isRepeatable: false)
        client.attempt(
            request, to: .node(leader.node), route: route, timeout: wait + Self.responseTimeout, maximumWait: wait,
            purpose: .fetch
        ) {
            [self] result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let response): handle(response, from: leader, completion: completion)
            }
        }
    }

    /// The result is a success if anything was acquired.
    private func handle(
        _ response: ShareFetchResponse, from leader: Leader, completion: @escaping (Result<Int32, ClientError>) -> Void
    ) {
        client.shareFetchesThrottledUntil[leader.node] = client.loop.now + .milliseconds(Int64(response.throttleTimeMs))
        guard response.errorCode == .none else {
            return completion(
                .failure(ClientError(response.errorCode, doing: "reading in share group \(member.group)")))
        }
        let scratch = CodecScratch()
        var acknowledgements = Acknowledgements()
        var failure: ClientError?
        for (key, row) in response.rows {
            guard let partition = client.partition(key) else { continue }
            do {
                let unused = try row.forEachRecord(of: partition, scratch) { record, deliveryCount in
                    guard let reason = receiver.reasonToReject(record) else {
                        return add(record, of: key, deliveryCount: deliveryCount)
                    }
                    acknowledgements.add(.rejection(reason: reason), record.offset...record.offset, in: key)
                    return true
                }
                acknowledgements.add(unused, in: key)
            } catch {
                failure = error
            }
        }
        if let failure, response.rows.allSatisfy({ $0.row.acquiredRecords.isEmpty }) {
            return completion(.failure(failure))
        }
        if added.isEmpty, !acknowledgements.isEmpty {
            requestedOffsets = Self.maximumRequestedOffsets
        }
        // The next fetch waits for this. Fetches need no write, so they would acquire gaps faster than those are
        // acknowledged, until their locks expire and they get dead letters.
        send(acknowledgements, to: leader) { [lockMs = response.acquisitionLockTimeoutMs] in
            completion(.success(lockMs))
        }
    }

    private func add(_ record: ConsumedRecord, of partition: TopicIDPartition, deliveryCount: Int16) -> Bool {
        guard added.count < limit, receiver.add(record, of: partition, deliveryCount: deliveryCount) else {
            return false
        }
        added.append((partition, record.offset))
        return true
    }

    private func deliver(_ result: Result<Int32, ClientError>, from leader: Leader) {
        receiver.checkWorker { [self] isWaiting in
            guard isWaiting else { return withdrawAdded(at: leader) }
            receiver.respond(with: result) { [self] wasSent in
                if wasSent { finish() } else { withdrawAdded(at: leader) }
            }
        }
    }

    private func withdrawAdded(at leader: Leader) {
        var withdrawals = Acknowledgements()
        for record in added { withdrawals.withdraw(record.offset...record.offset, in: record.partition) }
        send(withdrawals, to: leader, completion: finish)
    }

    private func send(_ acknowledgements: Acknowledgements, to leader: Leader, completion: @escaping () -> Void) {
        guard !acknowledgements.isEmpty else { return completion() }
        member.send(acknowledgements, to: .node(leader.node)) { [self] error in
            acknowledgementError = acknowledgementError ?? error
            completion()
        }
    }

    private func respondWithoutRecords(_ result: Result<Int32, ClientError>) {
        receiver.respond(with: result) { [self] _ in finish() }
    }

    private func finish() { completion(acknowledgementError) }
}
