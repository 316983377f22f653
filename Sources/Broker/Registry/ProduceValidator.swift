import Bytes
import Configuration
import KafkaProtocol
import Logging
import Partitions
import Records
import Runtime
import SchemaRegistry
import Schemas

/// Checks the batches that clients of one shard produce to topics with schema validation.
///
/// A verdict may need what the shard does not have: a newer image, or a parsed schema. The validator then asks for that, and
/// the request is judged again when it has arrived.
final class ProduceValidator {
    enum Verdict {
        case accepted
        case refused(ErrorCode, ProduceErrorDetails)
        case undecided
    }

    /// The time that validating one request has taken. A JSON schema can make each record cost a thousand times the
    /// usual, while the shard serves nobody else.
    struct Effort {
        private var spent = Interval.zero
        private var last = MonotonicTime.current()

        var isExhausted: Bool { spent >= .seconds(2) }

        /// Returns false once too much is spent. A single long time counts only in part: the machine may have paused.
        fileprivate mutating func noteRecord() -> Bool {
            let now = MonotonicTime.current()
            (spent, last) = (spent + min(now - last, .milliseconds(500)), now)
            return !isExhausted
        }
    }

    typealias CatchUp = (_ within: Interval, _ then: @escaping (_ isCurrent: Bool) -> Void) -> Void

    /// How long a request waits for the registry.
    private static let patience = Interval.seconds(3)
    /// Beyond this all parsed schemas are dropped; those that are still used are parsed again.
    private static let maximumParsedBytes = 128 << 20

    /// A version keeps its identity while it is here.
    private struct Parsed {
        let version: SchemaVersion
        /// nil while the version is being parsed.
        var outcome: Result<any ParsedSchema, SchemaError>?
    }

    var image: RegistryImage?
    private(set) var refusedBatches = 0
    private let loop: Shard
    private let view: ClusterView
    private let catchUp: CatchUp
    private lazy var scratch = CodecScratch()
    /// `image` has every schema that was registered before this time.
    private var currentAsOf = MonotonicTime(nanoseconds: 0)
    private var isCatchingUp = false
    private var parsed: [ObjectIdentifier: Parsed] = [:]
    private var parsedBytes = 0
    private var waiting: [Awaited<Void>] = []
    private var warnings = LogLimiter(interval: 10_000)

    init(loop: Shard, view: ClusterView, catchUp: @escaping CatchUp) {
        (self.loop, self.view, self.catchUp) = (loop, view, catchUp)
    }

    /// - Parameters:
    ///   - field: the records of one partition, unchecked. What is no batch is accepted here, and refused by the append.
    ///   - arrival: when the request was first received.
    func judge(_ field: UnsafeRawBufferPointer, for topic: TopicEntry, arrival: MonotonicTime, _ effort: inout Effort)
        -> Verdict
    {
        var batches = RecordBatches(field)
        guard let batch = try? batches.next(), let compression = batch.header.attributes.compression,
            batch.bytes.count <= topic.configuration.maxMessageBytes
        else { return .accepted }
        let image = image ?? RegistryImage()
        var validator = BatchValidator(topic: topic.name, image: image) { [self] version in
            parsed[ObjectIdentifier(version)]?.outcome
        }
        do {
            defer { scratch.trim() }
            let limit = view.configuration.current.logs.maximumDecompressedBytes
            let records = try scratch.decompress(batch.storedRecords, compression, limit: limit)
            try validator.check(
                RecordIterator(records, count: batch.header.recordCount), by: topic.configuration.schemaValidation,
                while: { effort.noteRecord() })
        } catch {
            return refuse(batch, "The records cannot be read: \(error)", [])
        }
        guard !effort.isExhausted else {
            return .refused(.messageTooLarge, ProduceErrorDetails(message: "Validating the request takes too long."))
        }
        let isStale = validator.dependsOnNewerImage && (currentAsOf <= arrival || self.image == nil)
        guard !isStale, validator.unparsed.isEmpty else {
            if isStale { askForImage() }
            for version in validator.unparsed.values { parse(version, of: image) }
            return .undecided
        }
        guard let first = validator.errors.first else { return .accepted }
        return refuse(
            batch, "Record \(first.batchIndex) of the batch fails validation. \(first.message)", validator.errors)
    }

    /// - Parameter postponed: when the request was first found undecided; nil if that is now.
    func mayWait(since postponed: MonotonicTime?) -> Bool {
        loop.now - (postponed ?? loop.now) < ProduceValidator.patience
    }

    /// Runs `then` when an undecided request is to be judged again.
    func whenInformed(_ then: @escaping () -> Void) {
        waiting.append(Awaited(on: loop, within: ProduceValidator.patience, else: {}, then: { _ in then() }))
    }

    /// Counts a refusal that is sent, and logs it: librdkafka shows its users no reason.
    func noteRefusal(_ details: ProduceErrorDetails, topic: TopicEntry, client: String) {
        refusedBatches += 1
        guard let suppressed = warnings.admit(at: loop.nowMs) else { return }
        Logger(label: "registry").warning(
            "schema validation refused a batch",
            metadata: [
                "topic": "\(topic.name)", "client": "\(client)", "reason": "\(details.message ?? "")",
                "suppressed": .init(suppressed),
            ])
    }

    private func refuse(_ batch: RecordBatchView, _ message: String, _ errors: [BatchRejection.RecordError]) -> Verdict
    {
        guard batch.isChecksumValid else {
            return .refused(.corruptMessage, ProduceErrorDetails(message: "The checksum of the batch is wrong."))
        }
        return .refused(
            .invalidRecord,
            ProduceErrorDetails(
                message: message, recordErrors: errors.map { .init(batchIndex: $0.batchIndex, message: $0.message) }))
    }

    private func askForImage() {
        guard !isCatchingUp else { return }
        isCatchingUp = true
        // In a later tick, so that the answer holds for all requests of this one.
        loop.schedule(after: .nanoseconds(1)) { [self] in
            let asked = loop.now
            catchUp(ProduceValidator.patience) { [self] isCurrent in
                isCatchingUp = false
                if isCurrent { currentAsOf = asked }
                wake()
            }
        }
    }

    private func parse(_ version: SchemaVersion, of image: RegistryImage) {
        let key = ObjectIdentifier(version)
        guard parsed[key] == nil else { return }
        parsed[key] = Parsed(version: version)
        view.context.registryWorkers.parse(version, of: image, on: loop) { [self] outcome in
            if case .failure(let error) = outcome {
                // The machine may recover, and a missing reference may be imported.
                loop.schedule(after: .seconds(1)) { [self] in parsed[key] = nil }
                if error.isTemporary { return }
            }
            parsedBytes += (try? outcome.get().estimatedMemoryBytes) ?? 0
            if parsedBytes > ProduceValidator.maximumParsedBytes {
                (parsed, parsedBytes) = (parsed.filter { $0.value.outcome == nil }, 0)
            }
            parsed[key]?.outcome = outcome
            wake()
        }
    }

    private func wake() {
        let woken = waiting
        waiting = []
        for request in woken { request.finish(()) }
    }
}
