import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletRuntime
import MartletTextFormats

/// Reads a topic up to the end that it had at the start of the benchmark.
package final class ConsumeBench: ConsumerDelegate {
    package struct Settings {
        /// How many records are read; nil for all.
        let records: Int?
        /// Bytes of the values that are written to a topic that the benchmark creates.
        let size: Int
        let producer: ProducerConfiguration
        let consumer: ConsumerConfiguration

        package init(records: Int?, size: Int, producer: ProducerConfiguration, consumer: ConsumerConfiguration) {
            self.records = records
            self.size = size
            self.producer = producer
            self.consumer = consumer
        }

        var recordsToWrite: Int { records ?? 500_000 }
    }

    private let session: BenchSession
    private let topic: BenchTopic
    private let settings: Settings
    private let consumer: Consumer
    private let notes: ProgressNotes
    private var producer: Producer?
    private var generator: LoadGenerator?
    private var writingError: ClientError?
    private var ends: [TopicPartition: Int64] = [:]
    private var open: Set<TopicPartition> = []
    private var report = BenchReport(command: "consume")
    private var firstRead: MonotonicTime?
    private var lastRead = MonotonicTime.current()
    private var hasEnded = false
    private var isInterrupted = false

    package init(_ session: BenchSession, _ topic: BenchTopic, _ settings: Settings) {
        self.session = session
        self.topic = topic
        self.settings = settings
        consumer = Consumer(client: session.client, configuration: settings.consumer)
        notes = ProgressNotes(session)
    }

    package func start() {
        session.report(.interruptible { self.interrupted() })
        consumer.delegate = self
        topic.open {
            if self.topic.isOwn { self.fill() } else { self.lookUp() }
        }
    }

    private func interrupted() {
        if isInterrupted { return session.finish(.interrupted) }
        isInterrupted = true
        producer?.close()
        generator = nil
        if !hasEnded { end(.interrupted) }
    }

    private func fill() {
        var random = SeededGenerator(seed: .random(in: .min ... .max))
        let payload = Payload(size: settings.size, using: &random)
        let producer = Producer(client: session.client, configuration: settings.producer)
        let plan = LoadGenerator.Plan(
            topic: topic.name, rate: nil, records: settings.recordsToWrite, duration: .zero, warmUp: .zero)
        let generator = LoadGenerator(
            session, producer, plan, size: settings.size, value: { payload.value($0) },
            delivered: {
                if case .failure(let error) = $0.result, self.writingError == nil { self.writingError = error }
            },
            ended: { self.filled() })
        self.producer = producer
        self.generator = generator
        session.report(.filling(records: settings.recordsToWrite))
        generator.run()
    }

    private func filled() {
        guard !hasEnded else { return }
        generator = nil
        if writingError != nil { return end(.failure) }
        lookUp()
    }

    private func lookUp() {
        topic.offsets(.earliest) { starts in
            self.topic.offsets(.latest) { ends in
                guard !self.hasEnded else { return }
                self.ends = ends
                self.lastRead = .current()
                for (partition, start) in starts.sorted(by: { $0.key < $1.key }) where start < ends[partition] ?? 0 {
                    self.open.insert(partition)
                    self.consumer.assign(partition, from: .offset(start))
                }
                if self.open.isEmpty { self.end(.success) }
            }
        }
    }

    package func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        guard !hasEnded else { return }
        let now = session.eventLoop.now
        if firstRead == nil { firstRead = lastRead }
        let bytes = (record.key?.count ?? 0) + (record.value?.count ?? 0)
        report.records += 1
        report.bytes += bytes
        lastRead = now
        notes.count(bytes: bytes, latency: nil, now: now)
        if report.records == settings.records { end(.success) }
    }

    package func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        guard !hasEnded, let last = ends[partition], position >= last else { return }
        consumer.unassign(partition)
        open.remove(partition)
        lastRead = .current()
        if open.isEmpty { self.end(.success) }
    }

    package func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        guard !hasEnded else { return }
        session.report(.failed(error))
        end(.failure)
    }

    private func end(_ code: BenchSession.Outcome) {
        hasEnded = true
        consumer.close()
        if let firstRead { report.seconds = Double((lastRead - firstRead).nanoseconds) / 1e9 }
        report.settings = [
            JSON.Member("partitions", .integer(topic.partitions.count)),
            JSON.Member("fetchBytes", .integer(settings.consumer.maximumBytes)),
            JSON.Member("partitionBytes", .integer(settings.consumer.partitionMaximumBytes)),
        ]
        topic.end(code) { [session, report, writingError] in
            session.report(.measured(report))
            if let writingError { session.report(.failed(writingError)) }
        }
    }
}
