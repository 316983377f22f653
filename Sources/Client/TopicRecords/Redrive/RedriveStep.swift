import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime

/// One step of a `Redrive`: it reads letters, finds their records, sends them, and stores which ones were acknowledged.
///
/// A crash before the sending changes nothing. After a crash between that and the last commit, the next run sends these records again.
final class RedriveStep {
    enum Mode {
        case dryRun
        case execute(Producer, GroupLock)
    }

    /// A record of the source topic, and where its letters are in `letters`.
    private struct RecordLetters {
        let offset: Int64
        let indices: [Int]
    }

    private static let maximumBytes = 1 << 20
    private static let longestTick = Interval.milliseconds(500)
    /// What an original counts before it is read.
    private static let assumedOriginalBytes = 10 << 10
    /// A leader may have to download each of these records from a bucket before it responds.
    private static let redeliveriesInRequest = 32

    private(set) var letters: [DeadLetter] = []
    /// How many letters without a copy the filter has left out.
    private(set) var unmatchedWithoutCopy = 0
    /// The letters that the filter could not judge. Like all that are not sent, they stay for later runs.
    private(set) var unjudged = UnjudgedRecords()
    /// The progress of all partitions; after a success, with this step's.
    private(set) var offsets: [TopicPartition: GroupOffset]
    private let mode: Mode
    private let group: RedrivenGroup
    private let options: RedriveOptions
    /// The offsets of the dead-letter topic when the redrive was opened.
    private let logs: RecordSelection
    private let client: Client
    private var progress: [TopicPartition: RedriveProgress] = [:]
    private var bytes = 0

    init(
        mode: Mode, group: RedrivenGroup, options: RedriveOptions, logs: RecordSelection,
        offsets: [TopicPartition: GroupOffset], client: Client
    ) {
        self.mode = mode
        self.group = group
        self.options = options
        self.logs = logs
        self.offsets = offsets
        self.client = client
    }

    /// Handles the first letters of `unread`.
    ///
    /// - Parameter completion: gets what is left to read. Single letters may have failed all the same.
    func run(reading unread: RecordSelection, completion: @escaping AdminCompletion<RecordSelection>) {
        let searched = orFail(completion) { [self] (coverage: RecordSearch.Coverage) in
            if let failure = options.filter.failure { return completion(.failure(failure)) }
            findRecords(
                completion: orFail(completion) { [self] in
                    sendAndCommit { result in completion(result.map { coverage.rest }) }
                })
        }
        // The progress has to see every record, so the search itself has no filter.
        let search = RecordSearch(unread, RecordFilter(), isolationLevel: .readUncommitted, client: client)
        search.step(accept: visit, completion: searched)
    }

    private func visit(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        guard bytes < Self.maximumBytes, letters.count < options.lettersPerStep else { return false }
        // The search has no filter, so it does not know how long a letter takes.
        if options.filter.wasCostly, !progress.isEmpty, MonotonicTime.current() - client.loop.now > Self.longestTick {
            return false
        }
        let letter = DeadLetter(
            record, in: partition, of: group.name, groupCopiesRecords: group.copiesRecords)
        if progress[partition] == nil {
            progress[partition] = RedriveProgress(
                stored: offsets[partition], log: logs.ranges[partition] ?? 0..<0, topicID: logs.topicID)
        }
        let stamp = RedriveProgress.Stamp(
            offset: record.offset, leaderEpoch: record.leaderEpoch, timestamp: record.timestamp)
        let wasSent = progress[partition]?.observe(stamp, isLetter: letter != nil) == true
        guard var letter, !wasSent || options.includesSent, options.selects(letter) else { return true }
        // `not has(paid)` is true of every letter without a copy, also if its original has that field.
        let isUndecidable = letter.needsOriginal && options.filter.expressionUsesKeyOrValue
        switch isUndecidable ? .mismatch : options.filter.judge(record, in: partition) {
        case .match: break
        case .unjudged(let unjudgedLetter):
            unjudged.add(unjudgedLetter)
            return true
        case .mismatch:
            if letter.needsOriginal { unmatchedWithoutCopy += 1 }
            return true
        }
        bytes += letter.needsOriginal ? Self.assumedOriginalBytes : record.size + 100 * record.headers.count
        if options.isInPlace { letter.requireOriginal() }
        letters.append(letter)
        return true
    }

    /// Leaves exactly those letters ready whose records are to be sent.
    private func findRecords(completion: @escaping AdminCompletion<Void>) {
        guard !letters.isEmpty else { return completion(.success(())) }
        let described = orFail(completion) { [self] (cluster: ClusterMetadata) in
            for (index, letter) in letters.enumerated() {
                let topic = letter.source.topic
                if let error = cluster.topicErrors[topic], error == .topicAuthorizationFailed {
                    letters[index].state = .failed(ClientError(error, doing: "finding topic \(topic)"))
                } else if !group.topics.contains(topic) || cluster.topics[topic] == nil {
                    letters[index].state = .gone
                }
            }
            let reader = OriginalReader(letters, cluster: cluster, client: client) { [self] completed in
                letters = completed
                for (index, letter) in completed.enumerated() {
                    if cluster.partition(letter.source) != nil { letters[index].keepPartitionOfKey() }
                    if let state = reasonToLeaveOut(letter) { letters[index].state = state }
                }
                completion(.success(()))
            }
            reader.readNext()
        }
        // A forged letter can have a name that is too long for a request.
        let topics = Set(letters.map(\.source.topic)).filter { $0.utf8.count <= UInt8.max }
        client.describeCluster(topics: topics.sorted(), completion: described)
    }

    /// Returns nil unless the letter is ready and is not to be sent.
    private func reasonToLeaveOut(_ letter: DeadLetter) -> DeadLetter.State? {
        guard case .ready(_, let redrives) = letter.state else { return nil }
        guard options.isInPlace else { return redrives >= options.maximumRedrives ? .looping : nil }
        let isBlocking = group.blockingOffsets?[letter.source]?.contains(letter.sourceOffset) == true
        return action(for: letter) == .unblock && !isBlocking ? .resolved : nil
    }

    /// A record whose key has gone on would come out of order, and perhaps after its accept. Only the partition's leader
    /// knows that for sure, since the key may go on during the redrive.
    private func action(for letter: DeadLetter) -> DeadRecordAction {
        let mustBlock = group.blockingOffsets != nil && letter.record?.key != nil && !options.includesSent
        return mustBlock ? .unblock : .redeliver
    }

    private func sendAndCommit(completion: @escaping AdminCompletion<Void>) {
        let ready = letters.indices.filter { letters[$0].record != nil }
        var reservations: [TopicPartition: GroupOffset] = [:]
        for (partition, planned) in Dictionary(grouping: ready.map { letters[$0] }, by: \.partition) {
            guard let reservation = progress[partition]?.committed(beforeSending: Set(planned.map(\.offset))) else {
                let message =
                    "the sent letters of \(partition) are too scattered to remember more: "
                    + "redrive without a filter, or trim the topic"
                return completion(.failure(ClientError(.broker(.offsetMetadataTooLarge), message)))
            }
            reservations[partition] = reservation
        }
        switch mode {
        case .dryRun where options.isInPlace:
            for index in ready { letters[index].state = forecastInPlace(letters[index]) }
            commit(completion: completion)
        case .dryRun:
            forecast(ready, completion: orFail(completion) { [self] in commit(completion: completion) })
        case .execute(let producer, let lock):
            // This commit also proves that the lock has lasted while the letters were read.
            let reserved = orFail(completion) { [self] in
                if options.isInPlace {
                    redeliver(ready) { self.commit(completion: completion) }
                } else {
                    send(ready, by: producer) { self.commit(completion: completion) }
                }
            }
            lock.commit(reservations, completion: reserved)
        }
    }

    private func forecast(_ indices: [Int], completion: @escaping AdminCompletion<Void>) {
        let loaded = orFail(completion) { [self] (forecast: RefusalForecast) in
            for index in indices {
                let refusal = letters[index].record.flatMap(forecast.refusal)
                letters[index].state = refusal.map(DeadLetter.State.failed) ?? .sent
            }
            completion(.success(()))
        }
        let topics = Set(indices.map { letters[$0].source.topic })
        RefusalForecast.load(for: topics.sorted(), client: client, completion: loaded)
    }

    /// A leader refuses a record that is not due. It goes by its own clock, so the forecast may be a little off.
    private func forecastInPlace(_ letter: DeadLetter) -> DeadLetter.State {
        let now = client.loop.wallTime
        let header = letter.record?.headers.last { $0.key.elementsEqual(DeliverAtHeader.name.utf8) }
        let requested = group.allowsDelayHeaders ? header?.value.flatMap(DeliverAtHeader.time) : nil
        let due = DeliverAtHeader.dueTime(
            timestamp: letter.originalTimestamp, fixedDelayMs: group.fixedDelayMs, requested: requested)
        guard let due, due > now.timestamp else { return .sent }
        return .failed(ClientError(.broker(.invalidRequest), DeliverAtHeader.notDueMessage))
    }

    /// Has the leaders of the records' partitions deliver them to the group again.
    private func redeliver(_ indices: [Int], completion: @escaping () -> Void) {
        let byPartition = Dictionary(grouping: indices) { letters[$0].source }
        let ends = ResultCollector<Void>(count: byPartition.count) { _ in completion() }
        for (position, (partition, indices)) in byPartition.enumerated() {
            // A record that has died twice has two letters. Were they in different requests, a worker could accept the
            // record between these, and would then get it again.
            let records = Dictionary(grouping: indices) { letters[$0].sourceOffset }
                .map { RecordLetters(offset: $0.key, indices: $0.value) }
                .sorted { $0.offset < $1.offset }
            redeliver(records[...], in: partition) { ends.put((), at: position) }
        }
    }

    private func redeliver(
        _ records: ArraySlice<RecordLetters>, in partition: TopicPartition, completion: @escaping () -> Void
    ) {
        guard !records.isEmpty else { return completion() }
        let requested = records.prefix(Self.redeliveriesInRequest)
        let rest = records.dropFirst(requested.count)
        var actions: [Int64: ShareAcknowledgement] = [:]
        for record in requested { actions[record.offset] = .resolution(action(for: letters[record.indices[0]])) }
        let topicID = client.metadata.topics[partition.topic]?.id ?? .zero
        let key = TopicIDPartition(topicID: topicID, partition: partition.partition)
        SessionlessMember(client: client, group: group.name).acknowledge(actions, in: key) { [self] errors in
            for record in requested {
                switch errors[record.offset] {
                case nil: setState(of: record, to: .sent)
                case let error? where error.code == .broker(.invalidRecordState): setState(of: record, to: .resolved)
                case let error?: setState(of: record, to: .failed(error))
                }
            }
            // An error that is not about a single record would meet each further request, perhaps after a long wait.
            guard let error = errors.values.first(where: { !$0.isAboutSingleRecord }) else {
                return redeliver(rest, in: partition, completion: completion)
            }
            for record in rest { setState(of: record, to: .failed(error)) }
            completion()
        }
    }

    private func setState(of record: RecordLetters, to state: DeadLetter.State) {
        for index in record.indices { letters[index].state = state }
    }

    /// A broker refuses a whole batch for one invalid record. Such records are sent again in halves, until that one is alone.
    private func send(_ indices: [Int], by producer: Producer, completion: @escaping () -> Void) {
        guard !indices.isEmpty else { return completion() }
        producer.send(all: indices.compactMap { letters[$0].record }) { [self] outcomes in
            var suspects: [Int] = []
            for (index, outcome) in zip(indices, outcomes) {
                switch outcome {
                case .success: letters[index].state = .sent
                case .failure(let error)
                where error.code == .broker(.invalidRecord) && !error.isInDoubt && indices.count > 1:
                    suspects.append(index)
                case .failure(let error): letters[index].state = .failed(error)
                }
            }
            let middle = suspects.count / 2
            send(Array(suspects[..<middle]), by: producer) {
                self.send(Array(suspects[middle...]), by: producer, completion: completion)
            }
        }
    }

    private func commit(completion: @escaping AdminCompletion<Void>) {
        let sent = Dictionary(grouping: letters.filter(\.isSent), by: \.partition)
        var changes: [TopicPartition: GroupOffset] = [:]
        for (partition, progress) in progress {
            let outcome = progress.committed(afterSending: Set(sent[partition, default: []].map(\.offset)))
            if outcome != offsets[partition] { changes[partition] = outcome }
            offsets[partition] = outcome
        }
        guard case .execute(_, let lock) = mode else { return completion(.success(())) }
        lock.commit(changes) { result in
            guard case .failure(let error) = result, !sent.isEmpty else { return completion(result) }
            let message = "\(error); the next run may send the last \(sent.values.sum(\.count)) records again"
            completion(.failure(ClientError(error.code, message, isInDoubt: true)))
        }
    }
}
