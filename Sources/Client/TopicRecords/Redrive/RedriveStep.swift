import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime

/// One step of a `Redrive`: it reads letters, finds and judges their jobs, sends each job once, and stores which letters
/// are finished.
///
/// A crash before the sending changes nothing. After a crash between that and the last commit, the next run sends these records again.
final class RedriveStep {
    enum Mode {
        case dryRun
        case execute(Producer, GroupLock)
        /// Sends and stores nothing, and only finishes the chosen letters in `offsets`. Their jobs are the caller's business.
        case finishOnly
    }

    /// A letter that no earlier step has finished, whether this one chooses it or not.
    private struct OpenLetter {
        let offset: Int64
        let job: JobID
    }

    private static let maximumBytes = 1 << 20
    private static let longestTick = Interval.milliseconds(500)
    /// What an original counts before it is read.
    private static let assumedOriginalBytes = 10 << 10
    /// A leader may have to download each of these records from a bucket before it responds.
    private static let redeliveriesInRequest = 32

    /// The chosen letters. Those of each partition are in the order of their offsets.
    private(set) var letters: [DeadLetter] = []
    /// The progress of all partitions; after a success, with this step's.
    private(set) var offsets: [TopicPartition: GroupOffset]
    private let mode: Mode
    private let group: RedrivenGroup
    private let options: RedriveOptions
    private let conditions: JobConditions
    private let sentJobs: SentJobs
    /// The offsets of the dead-letter topic when the redrive was opened.
    private let logs: RecordSelection
    private let client: Client
    private var progress: [TopicPartition: RedriveProgress] = [:]
    private var openLetters: [TopicPartition: [OpenLetter]] = [:]
    private var bytes = 0

    init(
        mode: Mode, group: RedrivenGroup, options: RedriveOptions, logs: RecordSelection,
        offsets: [TopicPartition: GroupOffset], sentJobs: SentJobs, client: Client
    ) {
        self.mode = mode
        self.group = group
        self.options = options
        conditions = JobConditions(options.filter)
        self.sentJobs = sentJobs
        self.logs = logs
        self.offsets = offsets
        self.client = client
    }

    /// Handles the first letters of `unread`.
    ///
    /// - Parameter completion: gets what is left to read. Single letters may have failed all the same.
    func run(reading unread: RecordSelection, completion: @escaping AdminCompletion<RecordSelection>) {
        let searched = orFail(completion) { [self] (coverage: RecordSearch.Coverage) in
            let found = orFail(completion) { [self] (cluster: ClusterMetadata) in
                let postponed = judgeByOriginals()
                if let failure = options.filter.failure { return completion(.failure(failure)) }
                let rest = Self.rewind(coverage.rest, to: postponed, within: unread)
                planAll(in: cluster)
                sendAndCommit { result in completion(result.map { rest }) }
            }
            readOriginals(completion: found)
        }
        // The progress has to see every record, so the search itself has no filter.
        let search = RecordSearch(unread, RecordFilter(), isolationLevel: .readUncommitted, client: client)
        search.step(accept: visit, completion: searched)
    }

    /// Returns what is left to read if these letters of `unread` have to be read again.
    private static func rewind(
        _ rest: RecordSelection, to postponed: [DeadLetter], within unread: RecordSelection
    ) -> RecordSelection {
        var rewound = rest
        for (partition, letters) in Dictionary(grouping: postponed, by: \.partition) {
            rewound.ranges[partition] = unread.ranges[partition]?.clamped(to: letters[0].offset..<Int64.max)
        }
        return rewound
    }

    private var hasFilteredTooLong: Bool {
        options.filter.wasCostly && MonotonicTime.current() - client.loop.now > Self.longestTick
    }

    private var prefersInPlace: Bool { options.prefersInPlace(in: group) }

    private func visit(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        guard bytes < Self.maximumBytes, letters.count < options.lettersPerStep else { return false }
        // The search has no filter, so it does not know how long a letter takes.
        if hasFilteredTooLong, !progress.isEmpty { return false }
        let letter = DeadLetter(
            record, in: partition, of: group.name, groupCopiesRecords: group.copiesRecords)
        if progress[partition] == nil {
            progress[partition] = RedriveProgress(
                stored: offsets[partition], log: logs.ranges[partition] ?? 0..<0, topicID: logs.topicID)
        }
        let stamp = RedriveProgress.Stamp(
            offset: record.offset, leaderEpoch: record.leaderEpoch, timestamp: record.timestamp)
        let wasSent = progress[partition]?.observe(stamp, isLetter: letter != nil) == true
        guard var letter, !wasSent || options.includesSent else { return true }
        openLetters[partition, default: []].append(OpenLetter(offset: letter.offset, job: letter.jobID))
        guard options.selects(letter) else { return true }
        if isJudgedByCopy(letter) { letter.state = conditions.judge(letter) }
        if case .mismatched = letter.state { return true }
        let mayHaveReturned = group.wasResetToJob(of: letter) || !group.laterPasses(overJobOf: letter).isEmpty
        let needsOriginal = prefersInPlace || conditions.needOriginal || mayHaveReturned
        if letter.isUndecided, needsOriginal { letter.state = .needsOriginal }
        bytes += letter.hasCopy ? record.size + 100 * record.headers.count : Self.assumedOriginalBytes
        letters.append(letter)
        return true
    }

    /// Such a letter is judged while it is read, so that a step can pass any number of them.
    private func isJudgedByCopy(_ letter: DeadLetter) -> Bool { letter.hasCopy && !conditions.needOriginal }

    /// - Parameter completion: gets a description of the jobs' topics.
    private func readOriginals(completion: @escaping AdminCompletion<ClusterMetadata>) {
        guard !letters.isEmpty else { return completion(.success(client.metadata)) }
        let described = orFail(completion) { [self] (cluster: ClusterMetadata) in
            for (index, letter) in letters.enumerated() where letter.isUndecided || letter.needsOriginal {
                let topic = letter.source.topic
                if let error = cluster.topicErrors[topic], error == .topicAuthorizationFailed {
                    letters[index].state = .failed(ClientError(error, doing: "finding topic \(topic)"))
                } else if !group.topics.contains(topic) || cluster.topics[topic] == nil {
                    letters[index].state = .gone
                }
            }
            let reader = OriginalReader(letters, cluster: cluster, client: client) { [self] completed in
                letters = completed
                completion(.success(cluster))
            }
            reader.readNext()
        }
        // A forged letter can have a name that is too long for a request.
        let topics = Set(letters.map(\.source.topic)).filter { $0.utf8.count <= UInt8.max }
        client.describeCluster(topics: topics.sorted(), completion: described)
    }

    /// Judges the letters for which their copies were not enough.
    ///
    /// - Returns: the last letters, if a costly filter leaves no time for them. They are removed, for the next step to read.
    private func judgeByOriginals() -> [DeadLetter] {
        for (index, letter) in letters.enumerated() where letter.isUndecided && !isJudgedByCopy(letter) {
            letters[index].state = conditions.judge(letter)
            guard hasFilteredTooLong else { continue }
            let postponed = Array(letters.dropFirst(index + 1))
            letters.removeLast(postponed.count)
            return postponed
        }
        return []
    }

    /// Decides on each letter whose job meets the conditions. At most one letter of a job is sent.
    private func planAll(in cluster: ClusterMetadata) {
        var plannedJobs: Set<JobID> = []
        for (index, letter) in letters.enumerated() where letter.isUndecided {
            if let state = stateAfterReset(of: letter) {
                letters[index].state = state
                continue
            }
            let isDuplicate = plannedJobs.contains(letter.jobID) || sentJobs.contains(letter.jobID)
            letters[index].state = isDuplicate ? .duplicate : plan(for: letter, in: cluster)
            plannedJobs.insert(letter.jobID)
        }
    }

    /// Returns nil unless a reset has brought the letter's job back to the group.
    ///
    /// The letter stays open until the group has passed the job, since another reset or retention may take the job away again.
    private func stateAfterReset(of letter: DeadLetter) -> DeadLetter.State? {
        guard !options.includesSent else { return nil }
        let passes = group.laterPasses(overJobOf: letter)
        switch letter.original {
        case .found where !passes.isEmpty: return .superseded
        case .found: return group.wasResetToJob(of: letter) ? .resolved : nil
        case .deleted: return passes.allSatisfy(\.mayHaveGaps) ? nil : .superseded
        case .unseen, .replaced: return nil
        }
    }

    private func plan(for letter: DeadLetter, in cluster: ClusterMetadata) -> DeadLetter.State {
        guard let job = letter.job else { return .gone }
        // Anywhere but at the head of its key, such a job would come out of order, and perhaps after its accept.
        let mustBlockKey = group.blocksKeys && job.key != nil && !options.includesSent
        if prefersInPlace, letter.original == .found {
            guard mustBlockKey else { return .toRedeliver(.redeliver) }
            // The partition's leader checks this again, since the key may go on during the redrive.
            let isBlocking = group.blockingOffsets?[letter.source]?.contains(letter.sourceOffset) == true
            return isBlocking ? .toRedeliver(.unblock) : .resolved
        }
        guard !options.isInPlace, !mustBlockKey else { return .gone }
        guard job.redriveCount < options.maximumRedrives else { return .looping }
        var record = job.record(for: letter.source.topic)
        // The job's producer may have another partitioner than this client, which would separate the job from its key.
        if job.key != nil, cluster.partition(letter.source) != nil { record.partition = letter.source.partition }
        return .toWrite(record)
    }

    /// Returns the offsets of the partition's letters that are finished once these jobs are sent.
    private func finishedLetters(in partition: TopicPartition, afterSending jobs: Set<JobID>) -> Set<Int64> {
        let finished = openLetters[partition, default: []].filter { jobs.contains($0.job) || sentJobs.contains($0.job) }
        let superseded = letters.filter { $0.isSuperseded && $0.partition == partition }
        return Set(finished.map(\.offset) + superseded.map(\.offset))
    }

    /// The letters that the step is going to finish, if nothing fails.
    private var plannedLetters: [DeadLetter] {
        guard case .finishOnly = mode else { return letters.filter(\.isToBeSent) }
        // An original that is deleted or damaged can still block its key, so only one that is another record rules a letter out.
        return letters.filter { $0.original != .replaced }
    }

    private func sendAndCommit(completion: @escaping AdminCompletion<Void>) {
        let plannedJobs = Set(plannedLetters.map(\.jobID))
        var reservations: [TopicPartition: GroupOffset] = [:]
        for (partition, progress) in progress {
            let finished = finishedLetters(in: partition, afterSending: plannedJobs)
            guard !finished.isEmpty else { continue }
            guard let reservation = progress.committed(beforeSending: finished) else {
                let message =
                    "the sent letters of \(partition) are too scattered to remember more: "
                    + "redrive without a filter, or trim the topic"
                return completion(.failure(ClientError(.broker(.offsetMetadataTooLarge), message)))
            }
            reservations[partition] = reservation
        }
        let toRedeliver = letters.indices.filter { letters[$0].actionInPlace != nil }
        let toWrite = letters.indices.filter { letters[$0].recordToWrite != nil }
        switch mode {
        case .finishOnly: commit(jobs: plannedJobs, completion: completion)
        case .dryRun:
            for index in toRedeliver { letters[index].state = forecastInPlace(letters[index]) }
            forecast(toWrite, completion: orFail(completion) { [self] in commitSent(completion: completion) })
        case .execute(let producer, let lock):
            // This commit also proves that the lock has lasted while the letters were read.
            let reserved = orFail(completion) { [self] in
                redeliver(toRedeliver) {
                    self.write(toWrite, by: producer) { self.commitSent(completion: completion) }
                }
            }
            lock.commit(reservations, completion: reserved)
        }
    }

    private func forecast(_ indices: [Int], completion: @escaping AdminCompletion<Void>) {
        let loaded = orFail(completion) { [self] (forecast: RefusalForecast) in
            for index in indices {
                let refusal = letters[index].recordToWrite.flatMap(forecast.refusal)
                letters[index].state = refusal.map(DeadLetter.State.failed) ?? .written
            }
            completion(.success(()))
        }
        let topics = Set(indices.map { letters[$0].source.topic })
        RefusalForecast.load(for: topics.sorted(), client: client, completion: loaded)
    }

    /// A leader refuses a record that is not due. It goes by its own clock, so the forecast may be a little off.
    private func forecastInPlace(_ letter: DeadLetter) -> DeadLetter.State {
        let now = client.loop.wallTime
        let header = letter.job?.headers.last { $0.key.elementsEqual(DeliverAtHeader.name.utf8) }
        let requested = group.allowsDelayHeaders ? header?.value.flatMap(DeliverAtHeader.time) : nil
        let due = DeliverAtHeader.dueTime(
            timestamp: letter.job?.timestamp, fixedDelayMs: group.fixedDelayMs, requested: requested)
        guard let due, due > now.timestamp else { return .redelivered }
        return .failed(ClientError(.broker(.invalidRequest), DeliverAtHeader.notDueMessage))
    }

    /// Has the leaders of the records' partitions deliver them to the group again.
    private func redeliver(_ indices: [Int], completion: @escaping () -> Void) {
        guard !indices.isEmpty else { return completion() }
        let byPartition = Dictionary(grouping: indices) { letters[$0].source }
        let ends = ResultCollector<Void>(count: byPartition.count) { _ in completion() }
        for (position, (partition, indices)) in byPartition.enumerated() {
            let sorted = indices.sorted { letters[$0].sourceOffset < letters[$1].sourceOffset }
            redeliver(sorted[...], in: partition) { ends.put((), at: position) }
        }
    }

    private func redeliver(_ indices: ArraySlice<Int>, in partition: TopicPartition, completion: @escaping () -> Void) {
        guard !indices.isEmpty else { return completion() }
        let requested = indices.prefix(Self.redeliveriesInRequest)
        let rest = indices.dropFirst(requested.count)
        var actions: [Int64: ShareAcknowledgement] = [:]
        for letter in requested.map({ letters[$0] }) {
            guard case .toRedeliver(let action) = letter.state else { continue }
            actions[letter.sourceOffset] = .resolution(action)
        }
        let topicID = client.metadata.topics[partition.topic]?.id ?? .zero
        let key = TopicIDPartition(topicID: topicID, partition: partition.partition)
        SessionlessMember(client: client, group: group.name).acknowledge(actions, in: key) { [self] errors in
            for index in requested {
                switch errors[letters[index].sourceOffset] {
                case nil: letters[index].state = .redelivered
                case let error? where error.code == .broker(.invalidRecordState): letters[index].state = .resolved
                case let error?: letters[index].state = .failed(error)
                }
            }
            // An error that is not about a single record would meet each further request, perhaps after a long wait.
            guard let error = errors.values.first(where: { !$0.isAboutSingleRecord }) else {
                return redeliver(rest, in: partition, completion: completion)
            }
            for index in rest { letters[index].state = .failed(error) }
            completion()
        }
    }

    /// A broker refuses a whole batch for one invalid record. Such records are sent again in halves, until that one is alone.
    private func write(_ indices: [Int], by producer: Producer, completion: @escaping () -> Void) {
        guard !indices.isEmpty else { return completion() }
        producer.send(all: indices.compactMap { letters[$0].recordToWrite }) { [self] outcomes in
            var suspects: [Int] = []
            for (index, outcome) in zip(indices, outcomes) {
                switch outcome {
                case .success: letters[index].state = .written
                case .failure(let error)
                where error.code == .broker(.invalidRecord) && !error.isInDoubt && indices.count > 1:
                    suspects.append(index)
                case .failure(let error): letters[index].state = .failed(error)
                }
            }
            let middle = suspects.count / 2
            write(Array(suspects[..<middle]), by: producer) {
                self.write(Array(suspects[middle...]), by: producer, completion: completion)
            }
        }
    }

    private func commitSent(completion: @escaping AdminCompletion<Void>) {
        commit(jobs: Set(letters.filter(\.isSent).map(\.jobID)), completion: completion)
    }

    private func commit(jobs sent: Set<JobID>, completion: @escaping AdminCompletion<Void>) {
        var changes: [TopicPartition: GroupOffset] = [:]
        var skipped: Set<JobID> = []
        for (partition, progress) in progress {
            let finished = finishedLetters(in: partition, afterSending: sent)
            for letter in openLetters[partition, default: []] where !finished.contains(letter.offset) {
                skipped.insert(letter.job)
            }
            let outcome = progress.committed(afterSending: finished)
            if outcome != offsets[partition] { changes[partition] = outcome }
            offsets[partition] = outcome
        }
        sentJobs.add(sent, skipped: skipped)
        guard case .execute(_, let lock) = mode else { return completion(.success(())) }
        lock.commit(changes) { result in
            guard case .failure(let error) = result, !sent.isEmpty else { return completion(result) }
            let message = "\(error); the next run may send the last \(sent.count) records again"
            completion(.failure(ClientError(error.code, message, isInDoubt: true)))
        }
    }
}
