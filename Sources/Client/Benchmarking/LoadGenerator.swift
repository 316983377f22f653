import MartletKafkaClientCore
import MartletRuntime

/// Sends records at a fixed rate, or as fast as the producer accepts them.
final class LoadGenerator {
    struct Plan {
        var topic: String
        /// Records per second; nil to send as fast as the producer accepts them.
        var rate: Double?
        /// The number of records to send after the warm-up; nil to send until `duration` is over.
        var records: Int?
        var duration: Interval
        var warmUp: Interval
    }

    /// The outcome of a record.
    struct Delivery {
        /// When the record was to be sent.
        let intended: MonotonicTime
        let isMeasured: Bool
        let result: Result<RecordMetadata, ClientError>
    }

    /// How many bytes are passed to the producer before the event loop can send them.
    private static let burstBytes = 256 << 10
    /// The timer of the event loop is exact only to a millisecond. For records that are due sooner than this, the
    /// generator waits without sleeping.
    private static let spinThreshold = Interval.microseconds(2_200)

    let start: MonotonicTime
    /// The end of the warm-up.
    let measuredFrom: MonotonicTime
    private(set) var sentCount = 0
    /// The number of records sent after the warm-up.
    private(set) var measuredCount = 0
    private let session: BenchSession
    private let producer: Producer
    private let plan: Plan
    private let size: Int
    private let value: (_ index: Int) -> [UInt8]
    private let delivered: (Delivery) -> Void
    private let ended: () -> Void
    private let endsAt: MonotonicTime
    private var hasEnded = false
    private var isStepScheduled = false

    /// - Parameters:
    ///   - size: the approximate size of a value in bytes.
    ///   - value: returns the value of the record with this number.
    ///   - ended: called when the outcome of every record is known.
    init(
        _ session: BenchSession, _ producer: Producer, _ plan: Plan, size: Int, value: @escaping (Int) -> [UInt8],
        delivered: @escaping (Delivery) -> Void, ended: @escaping () -> Void
    ) {
        self.session = session
        self.producer = producer
        self.plan = plan
        self.size = size
        self.value = value
        self.delivered = delivered
        self.ended = ended
        start = .current()
        measuredFrom = start + plan.warmUp
        endsAt = plan.records == nil ? measuredFrom + plan.duration : .distantFuture
    }

    func run() {
        producer.onSpaceAvailable = { [weak self] in self?.scheduleStep() }
        scheduleStep()
    }

    /// Stops sending. `ended` is called when the outcome of every record is known.
    func stop() {
        guard !hasEnded else { return }
        hasEnded = true
        producer.flush { [weak self] in self?.ended() }
    }

    private func scheduleStep() {
        guard !isStepScheduled, !hasEnded else { return }
        isStepScheduled = true
        session.eventLoop.perform { [weak self] in
            self?.isStepScheduled = false
            self?.step()
        }
    }

    private func step() {
        guard !hasEnded else { return }
        if let rate = plan.rate { sendDue(Pace(start: start, rate: rate)) } else { sendBurst() }
    }

    private func sendBurst() {
        let now = MonotonicTime.current()
        let isMeasured = now >= measuredFrom
        // All records of a burst have the same time, so they share one closure.
        let delivery: DeliveryHandler = { [delivered] in
            delivered(Delivery(intended: now, isMeasured: isMeasured, result: $0))
        }
        var bytes = 0
        while bytes < LoadGenerator.burstBytes, !producer.isFull {
            if isOver(at: now) { return stop() }
            send(delivery, isMeasured)
            bytes += size + 64
        }
        if !producer.isFull { scheduleStep() }
    }

    private func sendDue(_ pace: Pace) {
        let now = MonotonicTime.current()
        var bytes = 0
        while bytes < LoadGenerator.burstBytes, !producer.isFull {
            let intended = pace.time(of: sentCount)
            if isOver(at: intended) { return stop() }
            guard intended <= now else { return wait(until: intended, now) }
            let isMeasured = intended >= measuredFrom
            send(
                { [delivered] in delivered(Delivery(intended: intended, isMeasured: isMeasured, result: $0)) },
                isMeasured)
            bytes += size + 64
        }
        if !producer.isFull { scheduleStep() }
    }

    private func wait(until moment: MonotonicTime, _ now: MonotonicTime) {
        let left = moment - now
        guard left > LoadGenerator.spinThreshold else { return scheduleStep() }
        isStepScheduled = true
        session.eventLoop.schedule(at: now + .nanoseconds(left.nanoseconds - 2_000_000)) { [weak self] in
            self?.isStepScheduled = false
            self?.step()
        }
    }

    private func isOver(at moment: MonotonicTime) -> Bool {
        if let records = plan.records { measuredCount >= records } else { moment >= endsAt }
    }

    private func send(_ delivery: @escaping DeliveryHandler, _ isMeasured: Bool) {
        producer.send(ProducerRecord(topic: plan.topic, value: value(sentCount)), delivery: delivery)
        sentCount += 1
        if isMeasured { measuredCount += 1 }
    }
}
