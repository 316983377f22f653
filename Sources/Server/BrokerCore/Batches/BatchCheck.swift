import MartletBugInjection
import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletPartitions
import MartletRecords
import MartletRuntime

/// The costly work on one batch of a produce request: schema validation, decompression and recompression. It has all
/// that it needs, so it may run on any thread.
package struct BatchCheck: Sendable {
    package enum Outcome: Sendable {
        /// The batch goes to its partition; it is not prepared if this broker does not lead that.
        case passed(PreparedBatch?)
        case refused(ErrorCode, ProduceErrorDetails)
        /// The validator has to load schemas before the check can be run again.
        case undecided(any ValidationNeeds)
    }

    /// The batch's index in its request.
    let slot: Int
    let topicID: UUID
    /// How the records are validated; nil if the topic does not validate schemas.
    let validation: ValidationRules?
    /// Verifies and rebuilds the batch; nil if the partition's shard can do that in time linear in the batch's size.
    let preparer: BatchPreparer?
    /// The version of the produce request.
    let version: Int16
    /// The broker's clock.
    let now: WallTime

    /// Runs on a shard. Returns nil if the check is too expensive for that, or is not done by the deadline.
    func runIfCheap(
        on records: UnsafeRawBufferPointer, schemas: (any ValidationSnapshot)?, until deadline: MonotonicTime,
        scratch: CodecScratch
    ) -> Outcome? {
        if let validation, let schemas {
            let verdict = schemas.validate(records, by: validation, onlyIfCheap: true, scratch: scratch) {
                MonotonicTime.current() < deadline
            }
            guard case .passed? = verdict else { return verdict }
        }
        guard let preparer else { return .passed(nil) }
        guard let prepared = preparer.prepareIfCheap(records, version: version, now: now, scratch) else { return nil }
        return .passed(prepared)
    }

    /// Runs on a worker thread.
    ///
    /// - Parameter validationTime: the CPU time that validating the request may still take.
    func run(
        on records: UnsafeRawBufferPointer, schemas: (any ValidationSnapshot)?, validationTime: inout Interval,
        scratch: CodecScratch
    ) -> Outcome {
        if let validation, let schemas {
            var budget = CPUBudget(validationTime)
            defer { validationTime = budget.remaining }
            var verdict: Outcome?
            if budget.isLeft() {
                verdict = schemas.validate(records, by: validation, onlyIfCheap: false, scratch: scratch) {
                    budget.isLeft()
                }
            }
            guard let verdict else {
                let details = ProduceErrorDetails(
                    message: "Validating the request takes too long.", reason: "schema validation takes too long")
                return .refused(.messageTooLarge, details)
            }
            guard case .passed = verdict else { return verdict }
        }
        return .passed(preparer?.prepare(records, version: version, now: now, scratch))
    }
}

/// One turn of a request on a worker thread: copies of its next batches.
struct BatchJob: Sendable {
    struct Result: Sendable {
        /// The outcomes of the first batches. There is at least one.
        var outcomes: [(check: BatchCheck, outcome: BatchCheck.Outcome)] = []
        var cpuTime = Interval.zero
        var validationTime: Interval
    }

    /// No further batch is copied when a job has so many bytes.
    private static var enoughBytes: Int { Threshold.batchJob.isSmall ? 256 : 1 << 20 }
    /// No further batch is begun after so much CPU time.
    private static let timeSlice = Interval.milliseconds(20)

    private var batches: [(check: BatchCheck, records: Buffer)] = []
    /// The size of the copies.
    private(set) var bytes = 0
    private let schemas: (any ValidationSnapshot)?
    /// The CPU time that validating the request may still take.
    private let validationTime: Interval

    /// Copies batches out of their frame, which is valid only until the end of the tick.
    init(
        copyingFirstOf unchecked: ArraySlice<(check: BatchCheck, records: UnsafeRawBufferPointer)>,
        schemas: (any ValidationSnapshot)?, validationTime: Interval
    ) {
        self.schemas = schemas
        self.validationTime = validationTime
        for (check, records) in unchecked {
            batches.append((check, Buffer(copying: records)))
            bytes += records.count
            if bytes >= BatchJob.enoughBytes { break }
        }
    }

    func run() -> Result {
        // Each thread has a heap of its own, which would keep the buffers of its largest job.
        defer { FreedMemory.releaseEndOfOwnHeap(above: 1 << 20) }
        return checkBatches()
    }

    private func checkBatches() -> Result {
        let scratch = CodecScratch()
        let start = Interval.threadCPUTime()
        var result = Result(validationTime: validationTime)
        for (check, records) in batches {
            let outcome = records.withUnsafeBytes {
                check.run(on: $0, schemas: schemas, validationTime: &result.validationTime, scratch: scratch)
            }
            result.outcomes.append((check, outcome))
            result.cpuTime = Interval.threadCPUTime() - start
            if case .undecided = outcome { break }
            if result.cpuTime >= BatchJob.timeSlice { break }
        }
        return result
    }
}

/// An amount of this thread's CPU time. Reading that is a system call, so it is read only when the monotonic clock says
/// that the amount may be used up.
private struct CPUBudget {
    private let end: Interval
    private var earliestEnd = MonotonicTime(nanoseconds: 0)

    init(_ amount: Interval) { end = Interval.threadCPUTime() + amount }

    var remaining: Interval { end - Interval.threadCPUTime() }

    mutating func isLeft() -> Bool {
        let now = MonotonicTime.current()
        if now >= earliestEnd { earliestEnd = now + remaining }
        return now < earliestEnd
    }
}
