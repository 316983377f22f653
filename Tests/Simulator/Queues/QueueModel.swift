import MartletBytes
import MartletKafkaMessages
import MartletModelSupport
import MartletRuntime

/// The history of a queue as its clients have seen it, and the promises of `docs/use/QUEUES.md` about deliveries.
final class QueueModel {
    /// The name of the topic and of the group.
    static let name = "jobs"
    static let letters = TopicPartition(topic: "dlq.jobs", partition: 0)
    static let deliveryLimit = 3
    /// Brokers round the times of locks to milliseconds.
    private static let rounding = Interval.milliseconds(3)

    var settings: QueueSettingsHistory
    var counts = QueueCounts()
    private(set) var partitions: [ModelPartition] = []
    /// When the queue has come to its present site.
    private(set) var movedAt = WallTime.distantPast
    private var knownLetters: [(offset: Int64, job: ModelJob)] = []
    private var jobsByName: [String: ModelJob] = [:]
    /// How many jobs have each value.
    private(set) var valueCounts: [String: Int] = [:]
    /// In the order of their events, by which workers number them.
    private var deliveries: [ModelDelivery] = []
    private var uncheckedLetters: [ObservedDeadLetter] = []

    /// The model has all dead letters below this offset.
    var lettersEnd: Int64 { knownLetters.last.map { $0.offset + 1 } ?? 0 }
    var jobs: [ModelJob] { partitions.flatMap(\.jobs) }
    var topicPartitions: [TopicPartition] { partitions.indices.map { Self.topicPartition(Int32($0)) } }

    init(settings: QueueSettings, partitionCount: Int) {
        self.settings = QueueSettingsHistory(settings)
        for _ in 0..<partitionCount { addPartition() }
    }

    static func topicPartition(_ index: Int32) -> TopicPartition { TopicPartition(topic: name, partition: index) }

    subscript(partition: TopicPartition) -> ModelPartition { partitions[Int(partition.partition)] }

    func addPartition() { partitions.append(ModelPartition()) }

    func add(_ record: JobRecord) {
        let job = ModelJob(record)
        self[record.partition].add(job)
        jobsByName[job.name] = job
        valueCounts[record.value, default: 0] += 1
    }

    func add(_ letter: ObservedDeadLetter) throws {
        let job = try job(named: letter.job)
        job.letterTimes.append(letter.time)
        knownLetters.append((letter.offset, job))
        uncheckedLetters.append(letter)
    }

    /// Ends the locks of the old site's workers, and forgets the letters that were not mirrored. Their jobs have to come again.
    func leaveSite(keepingLettersBelow end: Int64, at time: WallTime) {
        for delivery in deliveries { delivery.heldUntil = min(delivery.heldUntil, time) }
        movedAt = time
        while lettersEnd > end {
            let job = knownLetters.removeLast().job
            let diedAt = job.letterTimes.removeLast()
            job.endings.removeAll { $0.cause == .deadLetter && $0.window.lowerBound == diedAt }
        }
    }

    func job(named name: String) throws -> ModelJob {
        guard let job = jobsByName[name] else { throw ModelFailure("contents: \(name) is no committed job") }
        return job
    }

    /// Adds and checks what the clients have done. The model needs the jobs, letters and operations up to the last event.
    func check(_ events: [QueueTraffic.Event]) throws {
        let checkedCount = deliveries.count
        for event in events { try apply(event) }
        for letter in exchange(&uncheckedLetters, with: []) { try apply(letter) }
        for delivery in deliveries[checkedCount...] {
            counts.add(.delivery)
            guard !delivery.job.isSurelyFinished(during: delivery.fetch) else {
                throw ModelFailure("repetition: a finished job is delivered: \(delivery.job)")
            }
            try checkTime(of: delivery)
            guard isOrdered(delivery.job, during: delivery.fetch) else { continue }
            counts.add(.orderedDelivery)
            try checkIsOnlyWorker(delivery)
            try checkOrder(of: delivery)
        }
    }

    private func apply(_ event: QueueTraffic.Event) throws {
        switch event {
        case .written(let value):
            guard valueCounts[value] != nil else { throw ModelFailure("loss: the job \(value) is not in the log") }
        case .received(let name, let worker, let fetch):
            let job = try job(named: name)
            let lockMs = settings.possible(during: fetch).map(\.lockMs).min() ?? 0
            let lockEnd = fetch.lowerBound + .milliseconds(lockMs) - Self.rounding
            let delivery = ModelDelivery(of: job, to: worker, fetch: fetch, heldUntil: lockEnd)
            job.deliveries.append(delivery)
            deliveries.append(delivery)
        case .acknowledging(let number, let type, let time):
            let delivery = deliveries[number]
            delivery.heldUntil = min(delivery.heldUntil, time)
            guard type == .accept else { return }
            delivery.acceptIndex = delivery.job.endings.count
            delivery.job.endings.append(
                ModelJob.Ending(
                    cause: .accept, validSince: delivery.fetch.lowerBound, window: time...WallTime.distantFuture,
                    isCertain: false))
        case .acknowledged(let number, let isConfirmed, let time):
            let delivery = deliveries[number]
            let job = delivery.job
            guard let index = delivery.acceptIndex else { return }
            job.endings[index].window = job.endings[index].window.lowerBound...time
            job.endings[index].isCertain = isConfirmed
            guard isConfirmed else { return }
            self[job.record.partition].noteProgress(to: job.record.offset + 1, during: delivery.fetch.lowerBound...time)
        }
    }

    private func apply(_ letter: ObservedDeadLetter) throws {
        let job = try job(named: letter.job)
        let window = letter.time...letter.time
        let lastFetch = job.deliveries.last { $0.fetch.upperBound <= letter.time }?.fetch.lowerBound
        job.endings.append(
            ModelJob.Ending(
                cause: .deadLetter, validSince: lastFetch ?? job.record.timestamp, window: window, isCertain: true))
        counts.add(.deadLetter)
        guard letter.deliveryCount == 0 else { return }
        guard decidingSettings(of: job, during: window).contains(where: { $0.refusesTime(of: job.record) }) else {
            throw ModelFailure("time: a job with an allowed delay is given up: \(job)")
        }
    }

    // MARK: Settings

    /// The earliest time at which the group can have read the job for what happens at `time`.
    private func earliestRead(of job: ModelJob, before time: WallTime) -> WallTime {
        min(max(job.record.timestamp, self[job.record.partition].pass(before: time).reset.lowerBound), time)
    }

    /// The settings under which the group may have read the job, which fixes its due time.
    func decidingSettings(of job: ModelJob, during window: TimeWindow) -> [QueueSettings] {
        let pass = self[job.record.partition].pass(before: window.lowerBound)
        let earliest = earliestRead(of: job, before: window.lowerBound)
        let isRecalled = job.recalls.contains { $0.window.upperBound > pass.reset.upperBound }
        let reachedAt = isRecalled ? nil : pass.progress.first { $0.end > job.record.offset }?.time
        return settings.possible(during: earliest...min(reachedAt ?? .distantFuture, window.upperBound))
    }

    /// Whether the job has a key, and the group has had an order ever since it has read the job.
    private func isOrdered(_ job: ModelJob, during window: TimeWindow) -> Bool {
        guard job.record.key != nil else { return false }
        let earliest = earliestRead(of: job, before: window.lowerBound)
        return settings.possible(during: earliest...window.upperBound).allSatisfy(\.isOrdered)
    }

    // MARK: Checks

    private func checkTime(of delivery: ModelDelivery) throws {
        let job = delivery.job
        let dueTimes = decidingSettings(of: job, during: delivery.fetch).map { $0.dueTime(of: job.record) }
        guard dueTimes.contains(where: { $0 <= delivery.fetch.upperBound }) else {
            throw ModelFailure("time: a job is delivered early: \(job)")
        }
        if !dueTimes.contains(job.record.timestamp) { counts.add(.delayedDelivery) }
    }

    private func locksKey(_ delivery: ModelDelivery, during window: TimeWindow) -> Bool {
        delivery.isHeld(during: window)
            && isOrdered(delivery.job, during: delivery.fetch.lowerBound...window.upperBound)
    }

    private func checkIsOnlyWorker(_ delivery: ModelDelivery) throws {
        let arrival = delivery.fetch.upperBound...delivery.fetch.upperBound
        guard delivery.isHeld(during: arrival) else { return }
        for job in self[delivery.job.record.partition].jobs(withKeyOf: delivery.job) {
            for other in job.deliveries where other !== delivery && locksKey(other, during: arrival) {
                throw ModelFailure("lock: \(delivery.worker) gets \(delivery.job) while \(other.worker) holds \(job)")
            }
        }
    }

    func checkNoKeyIsLocked(duringReset window: TimeWindow) throws {
        guard let held = deliveries.last(where: { locksKey($0, during: window) }) else { return }
        throw ModelFailure("lock: the group is reset while \(held.worker) holds \(held.job)")
    }

    /// Each earlier job of the key has to have ended once in this pass. A redrive may have brought it back since.
    private func checkOrder(of delivery: ModelDelivery) throws {
        let record = delivery.job.record
        let partition = self[record.partition]
        let pass = partition.pass(before: delivery.fetch.lowerBound)
        let arrival = delivery.fetch.upperBound
        func freesKey(_ ending: ModelJob.Ending) -> Bool {
            guard ending.window.overlaps(pass.reset.lowerBound...arrival) else { return false }
            guard ending.cause == .deadLetter else { return true }
            return !settings.possible(during: ending.window.lowerBound...arrival).allSatisfy(\.blocksKeys)
        }
        for earlier in partition.jobs(withKeyOf: delivery.job) {
            guard earlier.record.offset >= pass.startOffset, earlier.record.offset < record.offset else { continue }
            if earlier.deletedAt ?? .distantFuture <= arrival || earlier.endings.contains(where: freesKey) { continue }
            guard isOrdered(earlier, during: delivery.fetch) else { continue }
            throw ModelFailure("order: \(delivery.job) overtakes \(earlier)")
        }
    }

    /// Checks a start offset that a broker has reported.
    func checkIsFinished(_ partition: TopicPartition, below start: Int64) throws {
        for job in self[partition].jobs where job.record.offset < start && job.deletedAt == nil && !job.mayBeFinished {
            throw ModelFailure("loss: the group starts at \(start), after the unfinished job \(job)")
        }
    }
}
