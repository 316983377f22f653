import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRecords
import MartletRuntime
import MartletTopicRecords

/// A share group that rejects most jobs once, and two operators who redrive its dead letters at the same time.
final class RedriveWorkload {
    private static let workerMachine = 240
    private static let operatorMachines = [241, 242]

    private let site: Site
    private let driver: SimulationDriver
    private let history = Shared(RedriveHistory())
    private let filters: [JobFilter]
    private var generator: SeededGenerator
    private var clients: [Int: SiteClient] = [:]

    init(in site: Site, _ driver: SimulationDriver, seed: UInt64) throws {
        self.site = site
        self.driver = driver
        generator = SeededGenerator(seed: seed)
        let copiesRecords = generator.chance(0.5)
        filters = Job.keys.map(JobFilter.key) + (0..<Job.partitionCount(of: Job.topic)).map(JobFilter.partition)
        let topics = [
            (Job.topic, ("max.message.bytes", "\(Job.maxMessageBytes)")),
            (Job.deadLetterTopic, ("errors.deadletterqueue.group.enable", "true")),
        ]
        let factor = Int16(min(site.members.count, 3))
        for (name, setting) in topics {
            try site.client.createTopic(
                NewTopic(
                    name: name, partitionCount: Job.partitionCount(of: name), replicationFactor: factor,
                    configuration: [setting])
            )
        }
        let settings = [
            ("share.auto.offset.reset", "earliest"), ("errors.deadletterqueue.topic.name", Job.deadLetterTopic),
            ("errors.deadletterqueue.copy.record.enable", "\(copiesRecords)"),
        ]
        for (name, value) in settings { try site.client.set(name, value, of: .group(Job.group)) }
        try startClient(on: Self.workerMachine).post { [history] in JobWorker($0, history: history).run() }
        for machine in Self.operatorMachines { try startOperator(on: machine) }
        // A broker that did not know the settings yet would start at the end, or drop dead records.
        try driver.eventually("redrive") { try checkGroupIsAtEnd() }
    }

    deinit { for client in clients.values { client.kill() } }

    func pause() { history.change { $0.isPaused = true } }

    func resume() { history.change { $0.isPaused = false } }

    /// Sometimes kills an operator's process within a step, and starts another.
    func interrupt() throws {
        guard generator.chance(0.15), let machine = Self.operatorMachines.randomElement(using: &generator) else {
            return
        }
        _ = try driver.wait(atMost: .seconds(2)) { history.change { $0.runningSteps[machine] != nil } }
        try driver.pass(.milliseconds(.random(in: 0...40, using: &generator)))
        driver.note("the redrive on machine \(machine) is killed")
        clients[machine]?.kill()
        history.change { $0.endStep(on: machine, isInDoubt: true) }
        try startOperator(on: machine)
    }

    /// Sends the remaining letters, first those of one filter, and checks the topic after each run.
    func compare() throws {
        pause()
        try driver.eventually("redrive") {
            guard history.change({ $0.runningSteps.isEmpty && $0.pendingWrites == 0 }) else {
                throw NotYet("a step or a write does not end")
            }
            try redriveAndCheck(filter: filters.randomElement(using: &generator) ?? .all)
            try redriveAndCheck(filter: .all)
        }
    }

    private func redriveAndCheck(filter: JobFilter) throws {
        try checkGroupIsAtEnd()
        let before = try count()
        let plan = try redrive(filter: filter, isDryRun: true)
        let run = try redrive(filter: filter, isDryRun: false)
        let rest = try redrive(filter: filter, isDryRun: true)
        let after = try count()
        guard before.letters == after.letters else { throw NotYet("more records have died") }
        let written = after.copies.values.sum { $0 } - before.copies.values.sum { $0 }
        let tooLarge = after.deadRecords.filter { $0.key.isLarge && filter.matches($0.key) }.values.sum { $0 }
        guard plan.sent == written, run.sent == written, rest.sent == 0,
            [plan, run, rest].allSatisfy({ Set($0.refused.map(\.record)).count == tooLarge && $0.gone.isEmpty })
        else {
            throw ModelFailure(
                "redrive: \(written) written, \(tooLarge) too large; plan \(plan), run \(run), rest \(rest)")
        }
        var repeated = 0
        let doubtful = history.change { $0.doubtfulSteps }
        for job in Set(after.letters.keys).union(after.copies.keys) {
            let letters = job.isLarge ? 0 : after.letters[job, default: 0]
            let deadRecords = job.isLarge ? 0 : after.deadRecords[job, default: 0]
            let copies = after.copies[job, default: 0]
            let chances = 1 + doubtful.count { $0.filter.matches(job) }
            let isRight =
                filter.matches(job)
                ? (deadRecords...letters * chances).contains(copies) : copies == before.copies[job, default: 0]
            guard isRight else {
                throw ModelFailure("redrive: \(job) has \(letters) letters, and was sent \(copies) times")
            }
            repeated += max(copies - letters, 0)
        }
        let summary =
            "redrive: \(after.copies.count) jobs sent, \(written) of them now, \(tooLarge) refused, "
            + "\(repeated) repetitions after \(doubtful.count) interrupted steps"
        guard repeated <= doubtful.sum(\.lettersPerStep) else { throw ModelFailure(summary) }
        driver.note(summary)
    }

    private func redrive(filter: JobFilter, isDryRun: Bool) throws -> Redrive.Tally {
        try site.client.call { [history] links, done in
            let order = RedriveOrder(filter: filter, lettersPerStep: 50, isDryRun: isDryRun)
            order.run(on: 0, links, history: history, while: { true }, completion: done)
        }
    }

    private func startClient(on machine: Int) throws -> SiteClient {
        let client = try SiteClient(on: machine, bootstrap: site.members.map(\.id), driver, seed: generator.next())
        clients[machine] = client
        return client
    }

    private func startOperator(on machine: Int) throws {
        try startClient(on: machine).post { [history, filters, seed = generator.next()] in
            RedriveOperator(on: machine, $0, history: history, filters: filters, seed: seed).run()
        }
    }

    private func checkGroupIsAtEnd() throws {
        try site.client.checkIsAtEnd(shareGroup: Job.group, of: Job.partitions(of: Job.topic))
    }

    /// How many records of each job have died, how many letters these have, and how often the job was sent back.
    private func count() throws -> (deadRecords: [Job: Int], letters: [Job: Int], copies: [Job: Int]) {
        let deadLetters = try site.client.readDeadLetters(in: Job.partitions(of: Job.deadLetterTopic))
        let lettersByPlace = Dictionary(deadLetters.map { ($0.job, 1) }, uniquingKeysWith: +)
        let rows = try site.client.readRecords(in: Job.partitions(of: Job.topic)) { record, partition in
            (place: "\(partition)@\(record.offset)", job: Job(record), isCopy: record.headers.count > 0)
        }
        var deadRecords: [Job: Int] = [:]
        var letters: [Job: Int] = [:]
        var copies: [Job: Int] = [:]
        for row in rows {
            guard let job = row.job else { throw ModelFailure("redrive: nobody wrote the record at \(row.place)") }
            if row.isCopy { copies[job, default: 0] += 1 }
            guard let count = lettersByPlace[row.place] else { continue }
            deadRecords[job, default: 0] += 1
            letters[job, default: 0] += count
        }
        return (deadRecords, letters, copies)
    }
}

/// A record whose key and value follow from its number.
private struct Job: Hashable {
    static let topic = "redriven"
    static let deadLetterTopic = "dlq.redriven"
    static let group = "rejecters"
    static let maxMessageBytes = 600
    static let keys = ["a", "b", "c", "d", "e"]

    /// They differ, so that the letters of two partitions are interleaved.
    static func partitionCount(of name: String) -> Int32 { name == topic ? 3 : 2 }

    static func partitions(of name: String) -> [TopicPartition] {
        (0..<partitionCount(of: name)).map { TopicPartition(topic: name, partition: $0) }
    }

    let number: Int

    var key: String { Self.keys[number % Self.keys.count] }
    /// It fits into its topic only without the header that a redrive adds.
    var isLarge: Bool { number % 29 == 28 }

    var value: [UInt8] {
        var bytes = Array("\(number) ".utf8)
        var generator = SeededGenerator(seed: UInt64(number))
        while isLarge, bytes.count < Self.maxMessageBytes - 75 { bytes.append(.random(in: 0...255, using: &generator)) }
        return bytes
    }
}

extension Job {
    /// Returns nil unless the record has exactly the key and the value of a job.
    init?(_ record: ConsumedRecord) {
        let bytes = record.value.map(Array.init) ?? []
        let digits = bytes.prefix { $0 != UInt8(ascii: " ") }
        guard let number = Int(String(decoding: digits, as: UTF8.self)) else { return nil }
        self.number = number
        guard bytes == value, record.key?.elementsEqual(key.utf8) == true else { return nil }
    }
}

private enum JobFilter {
    case all
    case key(String)
    case partition(Int32)

    var recordFilter: RecordFilter {
        switch self {
        case .all: RecordFilter()
        case .key(let key): RecordFilter(RecordConditions(key: Array(key.utf8)))
        case .partition(let index):
            RecordFilter(RecordConditions(headers: ["\(DeadLetterHeader.partition.rawValue)=\(index)"]))
        }
    }

    func matches(_ job: Job) -> Bool {
        switch self {
        case .all: true
        case .key(let key): job.key == key
        case .partition(let index):
            Partitioner.partition(ofKey: Array(job.key.utf8), count: Int(Job.partitionCount(of: Job.topic))) == index
        }
    }
}

private struct RedriveHistory {
    var isPaused = true
    var pendingWrites = 0
    /// By machine.
    var runningSteps: [Int: RedriveOrder] = [:]
    /// They were killed, or have reported that their outcome is unknown. Only their letters may be sent again.
    var doubtfulSteps: [RedriveOrder] = []

    mutating func endStep(on machine: Int, isInDoubt: Bool) {
        guard let order = runningSteps.removeValue(forKey: machine) else { return }
        if isInDoubt, !order.isDryRun { doubtfulSteps.append(order) }
    }
}

/// The arguments of one redrive.
private struct RedriveOrder {
    let filter: JobFilter
    let lettersPerStep: Int
    var isDryRun = false

    func run(
        on machine: Int, _ links: SiteClient.Links, history: Shared<RedriveHistory>,
        while continues: @escaping () -> Bool,
        completion: @escaping AdminCompletion<Redrive.Tally>
    ) {
        var options = RedriveOptions()
        options.filter = filter.recordFilter
        options.lettersPerStep = lettersPerStep
        options.maximumRedrives = .max
        var configuration = Redrive.producing
        configuration.deliveryTimeout = .seconds(15)
        let producer = isDryRun ? nil : Producer(client: links.client, configuration: configuration)
        var total = Redrive.Tally()
        func takeStep(of redrive: Redrive) {
            guard !redrive.rest.ranges.isEmpty, total.failure == nil, continues() else {
                producer?.close()
                return completion(total.failure.map(Result.failure) ?? .success(total))
            }
            history.change { $0.runningSteps[machine] = self }
            redrive.step(by: producer) { tally in
                history.change { $0.endStep(on: machine, isInDoubt: tally.failure?.isInDoubt == true) }
                total.add(tally)
                takeStep(of: redrive)
            }
        }
        Redrive.open(Job.group, options, client: links.client, completion: orFail(completion, takeStep))
    }
}

/// Starts one redrive after the other, mostly with a filter, and abandons some between two steps.
private final class RedriveOperator {
    private let machine: Int
    private let filters: [JobFilter]
    private let links: SiteClient.Links
    private let history: Shared<RedriveHistory>
    private var generator: SeededGenerator

    init(
        on machine: Int, _ links: SiteClient.Links, history: Shared<RedriveHistory>, filters: [JobFilter], seed: UInt64
    ) {
        self.filters = filters
        self.machine = machine
        self.links = links
        self.history = history
        generator = SeededGenerator(seed: seed)
    }

    private var isPaused: Bool { history.change { $0.isPaused } }

    /// Begins at the next full second, so that the operators often meet.
    func run() {
        _ = links.loop.schedule(after: .milliseconds(1_000 - links.loop.wallTime.timestamp % 1_000)) { [self] in
            guard !isPaused else { return run() }
            let order = RedriveOrder(
                filter: generator.chance(0.8) ? filters.randomElement(using: &generator) ?? .all : .all,
                lettersPerStep: .random(in: 1...6, using: &generator))
            order.run(
                on: machine, links, history: history, while: { [self] in !isPaused && generator.chance(0.9) },
                completion: { _ in self.run() })
        }
    }
}

/// Writes jobs, rejects two of three, and accepts those that come back.
private final class JobWorker: ShareConsumerDelegate {
    private let links: SiteClient.Links
    private let history: Shared<RedriveHistory>
    private let producer: Producer
    private let consumer: ShareConsumer
    private var nextNumber = 0
    private var outcomes: [(receipt: ShareReceipt, type: AcknowledgeType)] = []

    init(_ links: SiteClient.Links, history: Shared<RedriveHistory>) {
        self.links = links
        self.history = history
        producer = Producer(client: links.client)
        consumer = ShareConsumer(client: links.client, group: Job.group, topics: [Job.topic])
        consumer.delegate = self
    }

    func run() {
        if history.change({ !$0.isPaused && $0.pendingWrites == 0 }) {
            for _ in 0..<3 { writeJob() }
        }
        consumer.demand = 100
        _ = links.loop.schedule(after: .milliseconds(250)) { [self] in
            for (receipt, type) in exchange(&outcomes, with: []) { consumer.acknowledge(receipt, as: type) }
            consumer.flush { _ in self.run() }
        }
    }

    private func writeJob() {
        let job = Job(number: nextNumber)
        nextNumber += 1
        history.change { $0.pendingWrites += 1 }
        producer.send(ProducerRecord(topic: Job.topic, key: Array(job.key.utf8), value: job.value)) { [history] _ in
            history.change { $0.pendingWrites -= 1 }
        }
    }

    func shareConsumer(_ consumer: ShareConsumer, received record: ConsumedRecord, _ receipt: ShareReceipt) {
        let isAccepted = record.headers.count > 0 || Job(record)?.number.isMultiple(of: 3) == true
        outcomes.append((receipt, isAccepted ? .accept : .reject))
    }

    func shareConsumer(_ consumer: ShareConsumer, finished partition: TopicPartition) {
        if !outcomes.isEmpty { consumer.demand = 0 }
    }

    func shareConsumer(_ consumer: ShareConsumer, warned error: ClientError) {}

    /// The group then does not reach the end of its topic, which fails the run.
    func shareConsumer(_ consumer: ShareConsumer, failed error: ClientError) {}
}
