import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletRuntime

/// Writes records that contain their number, and reads them again.
package final class LatencyBench: ConsumerDelegate {
    /// The bytes at the beginning of each value: the number of the run and that of the record.
    package static let markSize = 16
    /// Records per second, unless the load has a rate.
    private static let standardRate = 1_000
    /// How long the benchmark waits to read records that were acknowledged.
    private static let readTimeout = Interval.seconds(10)

    private let session: BenchSession
    private let topic: BenchTopic
    private let load: Load
    private let producer: Producer
    private let consumer: Consumer
    private let notes: ProgressNotes
    private let run = UInt64.random(in: 0 ... .max)
    private var generator: LoadGenerator?
    private var pace: Pace?
    private var acknowledged = LatencyDistribution()
    private var consumed = LatencyDistribution()
    private var report = BenchReport(command: "latency")
    private var firstError: ClientError?
    /// The number of records that were acknowledged but not read yet. Below 0 if a record was read before its
    /// acknowledgement arrived.
    private var awaited = 0
    private var isComplete = false
    private var hasEnded = false
    private var isInterrupted = false
    private var lastRead = MonotonicTime.current()

    package init(_ session: BenchSession, _ topic: BenchTopic, _ load: Load) {
        self.session = session
        self.topic = topic
        self.load = load
        producer = Producer(client: session.client, configuration: load.producer)
        consumer = Consumer(client: session.client)
        notes = ProgressNotes(session)
    }

    package func start(_ offsets: [TopicPartition: Int64]) {
        consumer.delegate = self
        session.report(.interruptible { self.interrupted() })
        for (partition, offset) in offsets { consumer.assign(partition, from: .offset(offset)) }
        var plan = load.plan(topic.name)
        let rate = Double(load.rate ?? LatencyBench.standardRate)
        plan.rate = rate
        var random = SeededGenerator(seed: .random(in: .min ... .max))
        let payload = Payload(size: load.size - LatencyBench.markSize, using: &random)
        let generator = LoadGenerator(
            session, producer, plan, size: load.size, value: { self.mark($0) + payload.value($0) },
            delivered: { self.delivered($0) }, ended: { self.written() })
        pace = Pace(start: generator.start, rate: rate)
        self.generator = generator
        generator.run()
    }

    private func mark(_ index: Int) -> [UInt8] {
        var mark: [UInt8] = []
        mark.reserveCapacity(load.size)
        withUnsafeBytes(of: run.bigEndian) { mark.append(contentsOf: $0) }
        withUnsafeBytes(of: UInt64(index).bigEndian) { mark.append(contentsOf: $0) }
        return mark
    }

    private func delivered(_ delivery: LoadGenerator.Delivery) {
        switch delivery.result {
        case .success:
            awaited += 1
            if delivery.isMeasured {
                acknowledged.record(nanoseconds: (MonotonicTime.current() - delivery.intended).nanoseconds)
            }
        case .failure(let error):
            report.failed += 1
            if firstError == nil { firstError = error }
        }
    }

    package func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        guard !hasEnded, let value = record.value, value.count >= LatencyBench.markSize, let pace, let generator,
            UInt64(bigEndian: value.loadUnaligned(as: UInt64.self)) == run
        else { return }
        let index = UInt64(bigEndian: value.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
        let intended = pace.time(of: Int(clamping: index))
        let now = MonotonicTime.current()
        let length = (now - intended).nanoseconds
        // A record may be read before its acknowledgement arrives.
        awaited -= 1
        lastRead = now
        notes.count(bytes: value.count, latency: length, now: now)
        if intended >= generator.measuredFrom {
            report.records += 1
            consumed.record(nanoseconds: length)
        }
        if isComplete, awaited <= 0 { end() }
    }

    package func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {}

    package func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        guard !hasEnded else { return }
        if firstError == nil { firstError = error }
        end()
    }

    /// Called when the outcome of every record is known. Acknowledged records may still have to be read.
    private func written() {
        isComplete = true
        if awaited <= 0 || isInterrupted { return end() }
        session.eventLoop.schedule(after: LatencyBench.readTimeout) { self.end() }
    }

    private func interrupted() {
        if isInterrupted { return session.finish(.interrupted) }
        isInterrupted = true
        generator?.stop()
    }

    private func end() {
        guard !hasEnded else { return }
        hasEnded = true
        consumer.close()
        if let generator { report.seconds = Double((lastRead - generator.measuredFrom).nanoseconds) / 1e9 }
        report.bytes = report.records * load.size
        report.latencies = [("acknowledged", acknowledged), ("consumed", consumed)]
        report.note(load, partitions: topic.partitions.count)
        let unread = isInterrupted ? 0 : max(awaited, 0)
        let hasFailed = report.failed > 0 || firstError != nil || unread > 0
        let code: BenchSession.Outcome = hasFailed ? .failure : isInterrupted ? .interrupted : .success
        topic.end(code) { [session, report, firstError] in
            session.report(.measured(report))
            if unread > 0 { session.report(.unread(records: unread)) }
            if let firstError { session.report(.failed(firstError)) }
        }
        generator = nil
    }
}
