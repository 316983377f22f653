import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime

/// An operation that fails is repeated until its outcome is known. The model gets the whole time of the attempts.
extension QueueModelRun {
    private static let maximumPartitions = 5

    func createQueue() throws {
        var queue = NewQueue(name: QueueModel.name, group: nil)
        queue.partitionCount = Int32(model.partitions.count)
        queue.replicationFactor = Int16(site.members.count)
        queue.groupSettings = model.settings.current.texts
        queue.groupSettings["share.delivery.count.limit"] = "\(QueueModel.deliveryLimit)"
        driver.note("the queue is created with \(model.settings.current)")
        try driver.eventually("creating") {
            try site.client.call { [queue] in QueueCreation(queue, client: $0.client).run(completion: $1) }
        }
    }

    func changeSettings() throws {
        let settings = model.settings.current.changed(using: &generator)
        driver.note("the group gets \(settings)")
        let began = now
        try configureGroup(with: settings.texts)
        // The other brokers learn of it a little later.
        try driver.pass(.seconds(1))
        model.settings.change(to: settings, during: began...now)
        model.counts.add(.settingsChanged)
    }

    func configureGroup(with settings: [String: String]) throws {
        try driver.eventually("settings") {
            try site.client.call { links, done in
                let changes = settings.map { SettingOverride(name: $0.key, value: $0.value) }
                links.client.admin.settings.alter(of: .group(QueueModel.name), changes, completion: done)
            }
        }
    }

    /// It has to be refused exactly if the group has an order.
    func addPartition() throws {
        let isOrdered = model.settings.current.isOrdered
        guard isOrdered || model.partitions.count < Self.maximumPartitions else { return }
        let added = QueueModel.topicPartition(Int32(model.partitions.count))
        driver.note("\(added) is requested")
        // Its replicas need all brokers.
        if !isOrdered { try site.repair() }
        let isAdded = try driver.eventually("partitions") {
            if try site.client.partitions()[added] != nil { return true }
            return try site.client.call(refusal: .policyViolation) {
                $0.client.admin.topics.createPartitions(of: added.topic, count: added.partition + 1, completion: $1)
            }
        }
        guard isAdded != isOrdered else {
            throw ModelFailure(
                "partitions: \(added) is \(isAdded ? "added" : "refused") with \(model.settings.current)")
        }
        if isAdded { model.addPartition() }
        model.counts.add(isAdded ? .partitionAdded : .partitionRefused)
    }

    func trim() throws {
        try checkHistory()
        let partition = generator.any(of: model.topicPartitions)
        let offset = recentOffset(in: partition)
        guard offset > model[partition].logStart else { return }
        driver.note("\(partition) is trimmed to \(offset)")
        model[partition].moveLogStart(to: offset, at: now)
        try driver.eventually("trimming") { try site.client.deleteRecords(of: partition, before: offset) }
        model.counts.add(.trimmed)
    }

    /// Chooses an offset near the end of the log, where finished and unfinished jobs are mixed.
    private func recentOffset(in partition: TopicPartition) -> Int64 {
        let distance = Int64.random(in: generator.chance(0.5) ? 0...6 : 0...30, using: &generator)
        return max(model[partition].logEnd - distance, model[partition].logStart)
    }

    // MARK: Resets

    /// Tries a reset under all workers. Half of the time it goes on, and stops them one kind after the other until it succeeds.
    func reset() throws {
        try checkHistory()
        let offsets = Dictionary(uniqueKeysWithValues: model.topicPartitions.map { ($0, recentOffset(in: $0)) })
        driver.note("a reset to \(offsets) is requested")
        if traffic.change({ !$0.members.isEmpty }) {
            let isDone = try driver.eventually("reset") { try attemptReset(to: offsets) }
            guard !isDone else { throw ModelFailure("reset: it succeeds although the group has members") }
            model.counts.add(.resetRefusedForMembers)
            if generator.chance(0.5) { return }
        }
        traffic.change { $0.allowsMembers = false }
        try driver.eventually("reset", every: .seconds(1), checkHasNoMembers)
        let window = try generator.chance(0.2) ? replacePositions(by: offsets) : resetUnderHTTPWorkers(to: offsets)
        driver.note("the group is reset")
        traffic.change { $0.allowsMembers = true }
        try readLogs()
        for (partition, offset) in offsets { model[partition].reset(to: offset, during: window) }
        try checkHistory()
        try model.checkNoKeyIsLocked(duringReset: window)
        model.counts.add(.reset)
    }

    private func checkHasNoMembers() throws {
        let count: Int = try site.client.call { links, done in
            links.client.admin.groups.describe(QueueModel.name) { done($0.map(\.members.count)) }
        }
        guard count == 0 else { throw NotYet("the group has \(count) members") }
    }

    /// Returns the time in which the group was reset, perhaps more than once.
    private func resetUnderHTTPWorkers(to offsets: [TopicPartition: Int64]) throws -> TimeWindow {
        if generator.chance(0.3) { try abandonLocks() }
        var firstInDoubt: WallTime?
        return try driver.eventually("reset") {
            let earlierDoubt = firstInDoubt
            let began = earlierDoubt ?? now
            firstInDoubt = began
            if try attemptReset(to: offsets) { return began...now }
            // After a crash the client repeats its request, whose first attempt may have succeeded.
            if lastCrash < began { firstInDoubt = earlierDoubt }
            model.counts.add(.resetRefusedForHTTPWorkers)
            if generator.chance(0.3) { setPace(.paused) }
            throw NotYet("the group is in use")
        }
    }

    /// Deletes the positions before it sets them. An expired receipt that arrives in between must not create one.
    private func replacePositions(by offsets: [TopicPartition: Int64]) throws -> TimeWindow {
        try pauseClients()
        let deletion = try resetUnderHTTPWorkers(to: offsets.mapValues { _ in -1 })
        let partition = QueueModel.topicPartition(0)
        try site.client.call { (links, done: @escaping AdminCompletion<Void>) in
            let topicID = links.client.metadata.topics[partition.topic]?.id ?? .zero
            let key = TopicIDPartition(topicID: topicID, partition: partition.partition)
            let member = SessionlessMember(client: links.client, group: QueueModel.name)
            member.acknowledge([0: .standard(.accept)], in: key) { _ in done(.success(())) }
        }
        let progress = try driver.eventually("reset") { try site.client.progress(ofShareGroup: QueueModel.name) }
        guard progress[partition] == nil else { throw ModelFailure("reset: a deleted position is back: \(progress)") }
        model.counts.add(.positionsDeleted)
        return try deletion.lowerBound...resetUnderHTTPWorkers(to: offsets).upperBound
    }

    /// The workers stop without acknowledging their jobs, and a broker forgets what it has not stored about their locks.
    private func abandonLocks() throws {
        let usual = traffic.change { exchange(&$0.forgetfulness, with: 1) }
        try driver.pass(.seconds(1))
        try pauseClients()
        traffic.change { $0.forgetfulness = usual }
        try crash(generator.any(of: site.members))
    }

    /// Returns false if the group is in use. It leaves out the command's own look at the members, so the broker has to refuse.
    private func attemptReset(to offsets: [TopicPartition: Int64]) throws -> Bool {
        try site.client.call(refusal: .nonEmptyGroup) { links, done in
            let moves = offsets.map { OffsetMove($0.key, to: $0.value) }
            let finished = orFail(done) { (errors: [ClientError]) in
                done(errors.first.map(Result.failure) ?? .success(()))
            }
            links.client.admin.groups.reset(
                by: ResetPlan(group: QueueModel.name, type: .share, moves: moves), completion: finished)
        }
    }
}

extension SiteClient {
    /// Returns false if the broker responds with `refusal`, and throws `NotYet` for any other error.
    fileprivate func call(refusal: ErrorCode, _ request: @escaping Call<Void>) throws -> Bool {
        try call { (links, done: @escaping (Result<Bool, ClientError>) -> Void) in
            request(links) { result in
                if case .failure(let error) = result, error.code == .broker(refusal) { return done(.success(false)) }
                done(result.map { true })
            }
        }
    }
}
