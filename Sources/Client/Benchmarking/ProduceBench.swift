import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletRuntime

/// Writes records and measures their acknowledgements.
package final class ProduceBench {
    private let session: BenchSession
    private let topic: BenchTopic
    private let load: Load
    private let producer: Producer
    private let notes: ProgressNotes
    private var generator: LoadGenerator?
    private var latency = LatencyDistribution()
    private var report = BenchReport(command: "produce")
    private var firstSent: MonotonicTime?
    private var lastDone = MonotonicTime.current()
    private var firstError: ClientError?
    private var isInterrupted = false

    package init(_ session: BenchSession, _ topic: BenchTopic, _ load: Load) {
        self.session = session
        self.topic = topic
        self.load = load
        producer = Producer(client: session.client, configuration: load.producer)
        notes = ProgressNotes(session)
    }

    package func start() {
        var random = SeededGenerator(seed: .random(in: .min ... .max))
        let payload = Payload(size: load.size, using: &random)
        let generator = LoadGenerator(
            session, producer, load.plan(topic.name), size: load.size, value: { payload.value($0) },
            delivered: { self.delivered($0) }, ended: { self.end() })
        self.generator = generator
        session.report(.interruptible { self.interrupted() })
        generator.run()
    }

    private func delivered(_ delivery: LoadGenerator.Delivery) {
        let now = MonotonicTime.current()
        let length = (now - delivery.intended).nanoseconds
        switch delivery.result {
        case .success:
            notes.count(bytes: load.size, latency: length, now: now)
            guard delivery.isMeasured else { return }
            latency.record(nanoseconds: length)
            report.records += 1
            firstSent = min(firstSent ?? delivery.intended, delivery.intended)
            lastDone = now
        case .failure(let error):
            report.failed += 1
            if firstError == nil { firstError = error }
        }
    }

    private func interrupted() {
        if isInterrupted { return session.finish(.interrupted) }
        isInterrupted = true
        generator?.stop()
    }

    private func end() {
        generator = nil
        if let firstSent { report.seconds = Double((lastDone - firstSent).nanoseconds) / 1e9 }
        report.bytes = report.records * load.size
        report.latencies = [("acknowledged", latency)]
        report.note(load, partitions: topic.partitions.count)
        let code: BenchSession.Outcome = report.failed > 0 ? .failure : isInterrupted ? .interrupted : .success
        topic.end(code) { [session, report, firstError] in
            session.report(.measured(report))
            if let firstError { session.report(.failed(firstError)) }
        }
    }
}
