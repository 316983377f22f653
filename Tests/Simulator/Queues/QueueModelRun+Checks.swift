import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime
import MartletTopicRecords

extension QueueModelRun {
    /// Gives the model the jobs and letters that were written so far. It waits for the transactions that are open now.
    func readLogs() throws {
        // The letters come first, so that the model gets the job of each.
        let letters = try driver.eventually("reading") {
            let unread = try site.client.bounds(of: QueueModel.letters).clamped(to: model.lettersEnd..<Int64.max)
            return try site.client.readRecords(at: [QueueModel.letters: unread]) { record, _ in
                ObservedDeadLetter(record)
            }
        }
        let logs = try driver.eventually("reading") { try site.client.bounds(ofAll: model.topicPartitions) }
        var unread: OffsetRanges = [:]
        for (partition, log) in logs where log.upperBound > model[partition].logEnd {
            unread[partition] = model[partition].logEnd..<log.upperBound
        }
        let records = try driver.eventually("reading") {
            try checkIsStable(unread)
            return try site.client.readRecords(at: unread) { JobRecord($0, in: $1) }
        }
        for record in records { model.add(record) }
        for (partition, offsets) in unread { model[partition].logEnd = offsets.upperBound }
        for letter in letters { try model.add(letter) }
    }

    private func checkIsStable(_ ranges: OffsetRanges) throws {
        let stable: RecordSelection = try site.client.call {
            let all = PartitionSelection(topic: QueueModel.name, partitions: nil)
            RecordSelection.resolve(all, isolationLevel: .readCommitted, client: $0.client, completion: $1)
        }
        for (partition, offsets) in ranges where stable.ranges[partition]?.upperBound ?? 0 < offsets.upperBound {
            throw NotYet("\(partition) has an open transaction")
        }
    }

    /// Checks all deliveries so far. The model has to know all operations so far.
    func checkHistory() throws {
        let events = traffic.change { exchange(&$0.events, with: []) }
        try readLogs()
        try model.check(events)
    }

    func pauseClients() throws {
        setPace(.paused)
        try awaitClients { $0.busyProducers == 0 && $0.busyWorkers == 0 }
    }

    /// Pauses the clients, and compares what `martlet group describe` shows with the model.
    func compareReports() throws {
        driver.note("the reports are compared")
        try pauseClients()
        for expected in try driver.eventually("report", every: .seconds(3), compareReportsOnce) {
            model.counts.add(.reportCompared)
            let isLagExact = expected.unfinished.count == 1 && expected.scheduled.count == 1
            if isLagExact, expected.unfinished != expected.scheduled { model.counts.add(.exactLag) }
            if expected.oldest?.count == 1 { model.counts.add(.exactOldestJob) }
            if expected.deleted.count == 1, expected.deleted.lowerBound > 0 { model.counts.add(.exactDeletedCount) }
        }
    }

    private func compareReportsOnce() throws -> [ExpectedReport] {
        let report: GroupReport = try site.client.call {
            $0.client.admin.groups.report(on: QueueModel.name, completion: $1)
        }
        try checkHistory()
        guard report.rows.map(\.partition) == model.topicPartitions else { throw NotYet("the rows are \(report.rows)") }
        return try report.rows.map { row in
            try model.checkIsFinished(row.partition, below: row.share?.start ?? 0)
            let expected = ExpectedReport(of: model[row.partition], in: model, at: report.now)
            try expected.compare(with: row, at: report.now)
            return expected
        }
    }

    /// Lets the workers finish all jobs, and checks that none was left out.
    func drain() throws {
        driver.note("the queue is drained")
        setPace(.light)
        traffic.change { $0.producers = .paused }
        try awaitClients { $0.busyProducers == 0 }
        try checkHistory()
        let lastDueTime = model.jobs.filter { !$0.isSurelyFinished }.compactMap(\.record.requestedTime).max()
        try driver.pass(max((lastDueTime ?? now) - now, .zero))
        traffic.change { $0.workers = .busy }
        try driver.eventually("draining", every: .seconds(1)) {
            try resolveBlockingJobs()
            try site.client.checkIsAtEnd(shareGroup: QueueModel.name, of: model.topicPartitions)
        }
        try compareReports()
        // The comparison has shown that each job may be finished. The broker says that it is, which ends all doubts.
        for job in model.jobs where job.deletedAt == nil && !job.isSurelyFinished {
            job.end(by: .emptyQueue, during: now...now, isCertain: true)
        }
        for partition in model.partitions { partition.noteProgress(to: partition.logEnd, during: now...now) }
    }
}
