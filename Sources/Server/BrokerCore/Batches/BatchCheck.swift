import BugInjection
import Bytes
import KafkaProtocol
import MartletConfiguration
import Partitions
import Records
import Runtime

/// The costly work on one batch of a produce request: schema validation, decompression and recompression. It has all that
/// it needs, so it may run on any thread.
package struct BatchCheck: Sendable {
    package enum Outcome: Sendable {
        /// The batch goes to its partition; it is not prepared if this broker does not lead that.
        case passed(PreparedBatch?)
        case refused(ErrorCode, ProduceErrorDetails)
        case undecided(any ValidationNeeds)
    }

    /// The batch's place in its request.
    let slot: Int
    let topicID: UUID
    /// nil if the topic does not validate schemas.
    let validation: ValidationRules?
    /// nil if the partition's shard can do the rest in time linear in the batch's size.
    let preparer: BatchPreparer?
    /// Of the produce request.
    let version: Int16
    /// The broker's clock, in milliseconds since 1970.
    let now: Int64

    /// Runs on a shard. Returns nil if the check is too expensive for that, or is not done by the deadline.
    func runIfCheap(
        _ field: UnsafeRawBufferPointer, _ schemas: (any ValidationSnapshot)?, until deadline: MonotonicTime,
        _ scratch: CodecScratch
    ) -> Outcome? {
        if let validation, let schemas {
            let verdict = schemas.judge(field, by: validation, onlyIfCheap: true, scratch) {
                MonotonicTime.current() < deadline
            }
            guard case .passed? = verdict else { return verdict }
        }
        guard let preparer else { return .passed(nil) }
        return preparer.prepareIfCheap(field, version: version, now: now, scratch).map { .passed($0) }
    }

    /// Runs on a worker thread.
    ///
    /// - Parameter validationTime: the CPU time that validating the request may still take.
    func run(
        _ field: UnsafeRawBufferPointer, _ schemas: (any ValidationSnapshot)?, validationTime: inout Interval,
        _ scratch: CodecScratch
    ) -> Outcome {
        if let validation, let schemas {
            var budget = CPUBudget(validationTime)
            defer { validationTime = budget.remaining }
            guard budget.isLeft(),
                let verdict = schemas.judge(
                    field, by: validation, onlyIfCheap: false, scratch, while: { budget.isLeft() })
            else { return .refused(.messageTooLarge, .init(message: "Validating the request takes too long.")) }
            guard case .passed = verdict else { return verdict }
        }
        return .passed(preparer?.prepare(field, version: version, now: now, scratch))
    }
}

/// One turn of a request on a worker thread: copies of its next batches.
struct BatchJob: Sendable {
    struct Result: Sendable {
        /// Of the first batches; at least one.
        var outcomes: [(check: BatchCheck, outcome: BatchCheck.Outcome)] = []
        var cpuTime = Interval.zero
        var validationTime: Interval
    }

    /// No further batch is copied when a job has so many bytes.
    static var enoughBytes: Int { Threshold.batchJob.isSmall ? 256 : 1 << 20 }
    /// No further batch is begun after so much CPU time.
    private static let timeSlice = Interval.milliseconds(20)

    let batches: [(check: BatchCheck, field: Buffer)]
    let schemas: (any ValidationSnapshot)?
    /// The CPU time that validating the request may still take.
    let validationTime: Interval

    var bytes: Int { batches.reduce(0) { $0 + $1.field.count } }

    func run() -> Result {
        // Each thread has a heap of its own, which would keep the buffers of its largest job.
        defer { FreedMemory.releaseEndOfOwnHeap(above: 1 << 20) }
        return checkBatches()
    }

    private func checkBatches() -> Result {
        let (scratch, start) = (CodecScratch(), Interval.threadCPUTime())
        var result = Result(validationTime: validationTime)
        for (check, field) in batches {
            let outcome = field.withUnsafeBytes {
                check.run($0, schemas, validationTime: &result.validationTime, scratch)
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
