import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletRecords
import MartletRuntime

/// A committed record of the queue's topic.
struct JobRecord: Sendable {
    let partition: TopicPartition
    let offset: Int64
    /// Only the copies that a redrive writes have the value of another job.
    let value: String
    let key: String?
    let timestamp: WallTime
    let requestedTime: WallTime?

    init(_ record: ConsumedRecord, in partition: TopicPartition) {
        self.partition = partition
        offset = record.offset
        value = record.value.map { String(decoding: $0, as: UTF8.self) } ?? ""
        key = record.key.map { String(decoding: $0, as: UTF8.self) }
        timestamp = WallTime(timestamp: record.timestamp)
        let header = record.headers.first { $0.key.elementsEqual(DeliverAtHeader.name.utf8) }
        requestedTime = header?.value.flatMap(DeliverAtHeader.time).map(WallTime.init)
    }
}

/// What the clients know about one job.
///
/// Requests take time, and some get no response. So there are two questions, `mayBeFinished` and `isSurelyFinished`, and
/// each check asks the one that cannot accuse a correct broker.
final class ModelJob: CustomStringConvertible {
    /// Something that finishes the job.
    struct Ending {
        enum Cause { case accept, deadLetter, skip, reset, emptyQueue }

        let cause: Cause
        /// When the delivery began that it ends, if there was one. It may not apply to a later `Recall`.
        let validSince: WallTime
        var window: TimeWindow
        var isCertain: Bool
    }

    /// Something that makes the job unfinished again. A promotion counts as a reset.
    struct Recall {
        enum Cause { case reset, redelivery }

        let cause: Cause
        let window: TimeWindow
        let isCertain: Bool
    }

    let record: JobRecord
    let name: String
    var deliveries: [ModelDelivery] = []
    var endings: [Ending] = []
    var recalls: [Recall] = []
    /// When the request was sent that has deleted it from the log.
    var deletedAt: WallTime? { didSet { if deletedAt != nil { wasEverDeleted = true } } }
    /// A mirror may still have the job. But a letter that was written after the deletion cannot identify it there.
    private(set) var wasEverDeleted = false
    var letterTimes: [WallTime] = []
    /// So many of its letters were surely redriven or resolved.
    var closedLetterCount = 0
    /// The letters up to this time may have been.
    var lettersMayBeClosedUntil = WallTime.distantPast

    init(_ record: JobRecord) {
        self.record = record
        name = "\(record.partition)@\(record.offset)"
    }

    func end(by cause: Ending.Cause, during window: TimeWindow, isCertain: Bool) {
        endings.append(Ending(cause: cause, validSince: window.upperBound, window: window, isCertain: isCertain))
    }

    var mayBeFinished: Bool {
        let recalledAt = recalls.last(where: \.isCertain)?.window.lowerBound ?? .distantPast
        return endings.contains { $0.window.upperBound >= recalledAt }
    }

    var isSurelyFinished: Bool { isSurelyFinished(during: WallTime.distantFuture...WallTime.distantFuture) }

    func isSurelyFinished(during window: TimeWindow) -> Bool {
        let recalledAt = recalls.last { $0.window.lowerBound <= window.upperBound }?.window.upperBound ?? .distantPast
        return endings.contains {
            $0.isCertain && $0.window.upperBound < window.lowerBound && $0.validSince > recalledAt
        }
    }

    /// The job's whole history, in milliseconds since its timestamp.
    var description: String {
        func text(_ window: TimeWindow) -> String {
            "\((window.lowerBound - record.timestamp).milliseconds)–\((window.upperBound - record.timestamp).milliseconds)"
        }
        var events = deliveries.map { (window: $0.fetch, text: "fetch by \($0.worker)") }
        events += endings.map { ($0.window, "\($0.isCertain ? "end" : "possible end") by \($0.cause)") }
        events += recalls.map { ($0.window, "\($0.isCertain ? "recall" : "possible recall") by \($0.cause)") }
        if let time = deletedAt { events.append((time...time, "deletion")) }
        if let time = record.requestedTime { events.append((time...time, "requested time")) }
        events.sort { $0.window.lowerBound < $1.window.lowerBound }
        let history = events.map { "; \(text($0.window)) \($0.text)" }.joined()
        return "\(name) (key \(record.key ?? "none"), timestamp \(record.timestamp.timestamp)\(history))"
    }
}

/// One delivery of a job to a worker.
final class ModelDelivery {
    unowned let job: ModelJob
    let worker: String
    /// From the worker's request to its response.
    let fetch: TimeWindow
    /// The worker may rely on its lock before this time.
    var heldUntil: WallTime
    /// Its place among the job's endings, once the worker has sent an accept.
    var acceptIndex: Int?

    init(of job: ModelJob, to worker: String, fetch: TimeWindow, heldUntil: WallTime) {
        self.job = job
        self.worker = worker
        self.fetch = fetch
        self.heldUntil = heldUntil
    }

    func isHeld(during window: TimeWindow) -> Bool {
        fetch.upperBound <= window.lowerBound && window.upperBound < heldUntil
    }
}
