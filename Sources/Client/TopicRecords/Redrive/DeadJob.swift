import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletRecords

/// The record behind a dead letter, as its producer wrote it. It comes from the letter's copy, or from the original.
struct DeadJob {
    /// On a record that was written back: how often.
    private static let countHeader = "__martlet.redrive.count"

    let key: [UInt8]?
    let value: [UInt8]?
    /// Without those of a dead letter.
    let headers: [RecordHeader]
    /// In milliseconds since 1970; nil for a copy, which does not have it.
    let timestamp: Int64?

    init(_ content: ConsumedRecord, timestamp: Int64?) {
        key = content.key.map(Array.init)
        value = content.value.map(Array.init)
        headers = content.headers.filter { DeadLetterHeader(key: $0.key) == nil }.map {
            RecordHeader(key: Array($0.key), value: $0.value.map(Array.init))
        }
        self.timestamp = timestamp
    }

    /// How often the job was written back before.
    var redriveCount: Int {
        let count = headers.first(where: Self.isCount)?.value ?? []
        return Int(UInt32(String(decoding: count, as: UTF8.self)) ?? 0)
    }

    /// Returns the record that writes the job back.
    func record(for topic: String) -> ProducerRecord {
        let count = RecordHeader(key: Self.countHeader, value: Array("\(redriveCount + 1)".utf8))
        return ProducerRecord(
            topic: topic, key: key, value: value, headers: headers.filter { !Self.isCount($0) } + [count])
    }

    /// Lends the job to `body` in the form in which a consumer gets it.
    ///
    /// - Returns: nil if it is too large for a batch.
    func withRecord<Value>(
        at offset: Int64, addingHeaders added: [RecordHeader], body: (ConsumedRecord) -> Value
    ) -> Value? {
        var builder = BatchBuilder()
        let fits = builder.append(timestamp: 0, key: key, value: value, headers: headers + added)
        guard fits else { return nil }
        let batch = builder.bytes(scratch: nil, withChecksum: false)
        return batch.withUnsafeBytes { bytes -> Value? in
            var records = RecordIterator(UnsafeRawBufferPointer(rebasing: bytes[RecordBatchHeader.size...]), count: 1)
            let stored = try? records.next()
            return stored.map { body(ConsumedRecord($0, offset: offset, timestamp: timestamp ?? -1)) }
        }
    }

    private static func isCount(_ header: RecordHeader) -> Bool { header.key.elementsEqual(countHeader.utf8) }
}

/// What all letters of one job have in common. A job has several after a crash of its leader, or if it has died again.
struct JobID: Hashable {
    let partition: TopicPartition
    let offset: Int64
    /// Of the letter's copy or reference. It tells the job from one that had its offset in an earlier topic or log.
    let checksum: UInt32
}

/// The jobs that one run of a redrive has sent. Their other letters are finished without being sent.
final class SentJobs {
    /// Beyond this a run forgets its jobs. The progress still has their letters, except those that it has not read yet.
    private static let capacity = 500_000

    private var jobs: Set<JobID> = []
    /// The jobs of which a step has left a letter open. It stops growing at the capacity.
    private var skippedJobs: Set<JobID> = []
    /// Whether a job was sent after an earlier step may have left one of its letters open.
    private(set) var mayHaveOpenLetters = false

    func contains(_ job: JobID) -> Bool { jobs.contains(job) }

    /// Takes note of one step's outcome.
    func add(_ sent: Set<JobID>, skipped: Set<JobID>) {
        if sent.contains(where: mayHaveSkipped) { mayHaveOpenLetters = true }
        if skippedJobs.count < Self.capacity { skippedJobs.formUnion(skipped) }
        if jobs.count + sent.count > Self.capacity { jobs = [] }
        jobs.formUnion(sent)
    }

    private func mayHaveSkipped(_ job: JobID) -> Bool {
        skippedJobs.contains(job) || skippedJobs.count >= Self.capacity
    }
}
