import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletModelSupport
import MartletRuntime
import MartletTopicRecords

/// A redrive that was repeated until it has succeeded.
private struct FinishedRedrive {
    enum Expectation { case sent, notSent, unknown }

    /// Of the last attempt.
    let tally: Redrive.Tally
    let attempts: Int
    let window: TimeWindow
    let isInPlace: Bool
    let model: QueueModel
    /// The names of the jobs that have blocked their keys before it.
    let blocking: Set<String>

    private var settings: QueueSettings { model.settings.current }

    func writesCopy(of job: ModelJob) -> Bool { !isInPlace && (!settings.blocksKeys || job.deletedAt != nil) }

    func expectation(for job: ModelJob) -> Expectation {
        guard let diedAt = job.letterTimes.last, job.letterTimes.count > job.closedLetterCount else { return .notSent }
        if tally.gone.contains(job.name) {
            // Another letter of the job may have a copy.
            return isInPlace || job.letterTimes.count == 1 ? .notSent : .unknown
        }
        let isRefused = tally.refused.contains { $0.record == job.name }
        let mayBeEarly = settings.dueTime(of: job.record) >= window.lowerBound
        if isRefused, mayBeEarly { return .notSent }
        if job.recalls.contains(where: { $0.cause == .reset && $0.window.upperBound >= diedAt }) {
            return isBackByLastReset(job) ? .notSent : .unknown
        }
        if diedAt <= job.lettersMayBeClosedUntil { return .unknown }
        // It may have begun to block its key just now.
        if job.record.key != nil, settings.blocksKeys, !blocking.contains(job.name) { return .unknown }
        return .sent
    }

    /// A letter is valid again if a later reset has passed its job, or the job is deleted.
    /// The model does not know when a mirror has set a position, so it does not judge the letters of an earlier site.
    private func isBackByLastReset(_ job: ModelJob) -> Bool {
        let pass = model[job.record.partition].pass
        guard job.deletedAt == nil, pass.startOffset <= job.record.offset else { return false }
        let openLetters = job.letterTimes.dropFirst(job.closedLetterCount)
        return openLetters.allSatisfy { model.movedAt < $0 && $0 < pass.reset.lowerBound }
    }
}

extension QueueModelRun {
    /// Sends all known dead jobs back, and checks that each is sent once.
    ///
    /// Copies are counted in the log. A job that is sent in place gets a `Recall`, so it has to be finished once more, and
    /// any other must not come.
    func redrive() throws {
        let blocking = Set(try findBlockingJobs().map(\.name))
        try checkHistory()
        guard model.lettersEnd > 0 else { return }
        let redrive = try runRedrive(blocking: blocking)
        for job in try redrive.tally.gone.map(model.job) where !job.wasEverDeleted {
            throw ModelFailure("redrive: a job that is in the log is reported as gone: \(job)")
        }
        let dead = model.jobs.filter { !$0.letterTimes.isEmpty }
        var sent = dead.filter { redrive.expectation(for: $0) == .sent }
        var unknown = dead.filter { redrive.expectation(for: $0) == .unknown }
        driver.note("expected: \(sent.map(\.name)), and perhaps \(unknown.map(\.name))")
        if redrive.attempts == 1 {
            guard (0...unknown.count).contains(redrive.tally.sent - sent.count) else {
                throw ModelFailure("redrive: \(redrive.tally) instead of \(sent), and perhaps \(unknown.map(\.name))")
            }
            if redrive.tally.sent == sent.count + unknown.count { sent += unknown }
            if redrive.tally.sent == sent.count { unknown = [] }
        }
        for (jobs, isCertain) in [(sent, true), (unknown, false)] {
            for job in jobs {
                job.closeLetters(during: redrive.window, isCertain: isCertain)
                guard !redrive.writesCopy(of: job) else { continue }
                job.recalls.append(ModelJob.Recall(cause: .redelivery, window: redrive.window, isCertain: isCertain))
            }
        }
        try checkCopies(of: dead, sent: sent, unknown: unknown, by: redrive)
        model.counts.add(.redrivenAsCopy, count: redrive.tally.written)
        model.counts.add(.redrivenInPlace, count: redrive.tally.sent - redrive.tally.written)
    }

    private func checkCopies(of dead: [ModelJob], sent: [ModelJob], unknown: [ModelJob], by redrive: FinishedRedrive)
        throws
    {
        let before = model.valueCounts
        try readLogs()
        for job in dead {
            let value = job.record.value
            let isCopied = { (other: ModelJob) in other.record.value == value && redrive.writesCopy(of: other) }
            let least = sent.count(where: isCopied)
            let most = (least + unknown.count(where: isCopied)) * redrive.attempts
            let copies = model.valueCounts[value, default: 0] - before[value, default: 0]
            guard (least...most).contains(copies) else {
                throw ModelFailure("redrive: \(copies) copies instead of \(least...most) are written of \(job)")
            }
        }
    }

    private func runRedrive(blocking: Set<String>) throws -> FinishedRedrive {
        let isInPlace = generator.chance(0.4)
        let lettersPerStep = generator.any(of: [5, 1_000])
        let letters = RecordRange(partition: QueueModel.letters, offsets: 0...model.lettersEnd - 1)
        driver.note("\(letters) are redriven\(isInPlace ? " in place" : "")")
        let began = now
        var attempts = 0
        let tally: Redrive.Tally = try driver.eventually("redrive") {
            attempts += 1
            return try site.client.call(within: .seconds(180)) { links, done in
                var options = RedriveOptions()
                options.letters = [letters]
                options.isInPlace = isInPlace
                options.lettersPerStep = lettersPerStep
                options.maximumRedrives = .max
                let opened = orFail(done) { (redrive: Redrive) in
                    redrive.finish(
                        by: Producer(client: links.client, configuration: Redrive.producing), completion: done)
                }
                Redrive.open(QueueModel.name, options, client: links.client, completion: opened)
            }
        }
        driver.note("attempt \(attempts) ends with \(tally)")
        return FinishedRedrive(
            tally: tally, attempts: attempts, window: began...now, isInPlace: isInPlace, model: model,
            blocking: blocking)
    }

    // MARK: Blocked keys

    private func findBlockingJobs() throws -> [ModelJob] {
        let progress = try driver.eventually("report") { try site.client.progress(ofShareGroup: QueueModel.name) }
        let names = model.topicPartitions.flatMap { partition in
            let keys = progress[partition]?.details?.deferral?.blockedKeys ?? []
            return keys.filter { $0.reason == .dead }.map { "\(partition)@\($0.offset)" }
        }
        if !names.isEmpty { try readLogs() }
        return try names.map(model.job)
    }

    /// Skips or redelivers each job that blocks its key. A request that fails is not repeated.
    func resolveBlockingJobs() throws {
        for job in try findBlockingJobs() {
            let action: DeadRecordAction = job.deletedAt == nil && generator.chance(0.5) ? .redeliver : .skip
            driver.note("\(action): \(job.name)")
            let began = now
            var isDone = true
            do {
                try site.client.call { [record = job.record] links, done in
                    let resolution = JobResolution(
                        action, recordAt: record.offset, of: record.partition, in: QueueModel.name, client: links.client
                    )
                    resolution.run(completion: done)
                }
                model.counts.add(action == .skip ? .skipped : .redelivered)
            } catch let obstacle as NotYet {
                driver.note("that fails: \(obstacle.reason)")
                isDone = false
            }
            job.closeLetters(during: began...now, isCertain: isDone)
            if action == .skip {
                job.end(by: .skip, during: began...now, isCertain: isDone)
            } else {
                job.recalls.append(ModelJob.Recall(cause: .redelivery, window: began...now, isCertain: isDone))
            }
        }
    }
}

extension ModelJob {
    fileprivate func closeLetters(during window: TimeWindow, isCertain: Bool) {
        lettersMayBeClosedUntil = window.upperBound
        if isCertain { closedLetterCount = letterTimes.count }
    }
}

extension Redrive {
    /// Takes the remaining steps, and closes the producer.
    fileprivate func finish(
        by producer: Producer, after total: Tally = Tally(), completion: @escaping AdminCompletion<Tally>
    ) {
        guard !rest.ranges.isEmpty, total.failure == nil else {
            producer.close()
            return completion(total.failure.map(Result.failure) ?? .success(total))
        }
        step(by: producer) { [self] tally in
            var sum = total
            sum.add(tally)
            finish(by: producer, after: sum, completion: completion)
        }
    }
}
