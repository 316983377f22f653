import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletRecords

/// A dead letter (KIP-1191), and what has become of it in one step of a redrive.
struct DeadLetter {
    enum State {
        /// The letter has no copy, and its original has not been read yet.
        case needsOriginal
        /// - Parameter redrives: how often the record was sent back before.
        case ready(ProducerRecord, redrives: Int)
        case sent
        /// The record was sent back too often.
        case looping
        /// In a group whose dead records block their keys, this one no longer does. It was skipped or delivered again.
        case resolved
        /// The original is no longer in its topic, or the group does not read that topic.
        case gone
        case failed(ClientError)
    }

    /// On a record that was sent back: how often.
    private static let countHeader = "__martlet.redrive.count"

    /// Where the letter is.
    let partition: TopicPartition
    let offset: Int64
    /// Where its record was.
    let source: TopicPartition
    let sourceOffset: Int64
    var state = State.needsOriginal
    /// When the letter was written, in milliseconds since 1970.
    let timestamp: Int64
    /// Why the record has died; empty if the letter does not say.
    let message: String
    /// How often the record was delivered.
    let attempts: Int?
    /// The timestamp of its record, once that has been read from its topic.
    private(set) var originalTimestamp: Int64?
    /// The letter's copy, while the original has to be compared with it.
    private var copy: ProducerRecord?
    /// The fields of the header that Martlet gives each letter without a copy: the topic's id and, if the broker has read the
    /// record, its timestamp and the CRC-32C of its key and of its value.
    private let identity: [Substring]

    /// Returns nil unless the record is a dead letter of this group.
    ///
    /// - Parameter groupCopiesRecords: tells the copy of an empty record from a letter without a copy that Martlet did not write.
    init?(_ letter: ConsumedRecord, in partition: TopicPartition, of group: String, groupCopiesRecords: Bool) {
        var facts: [DeadLetterHeader: String] = [:]
        for header in letter.headers {
            if let name = DeadLetterHeader(key: header.key) {
                facts[name] = header.value.map { String(decoding: $0, as: UTF8.self) }
            }
        }
        guard facts[.group]?.utf8.elementsEqual(group.utf8) == true, let topic = facts[.topic],
            let sourcePartition = facts[.partition].flatMap({ Int32($0) }),
            let sourceOffset = facts[.offset].flatMap({ Int64($0) }), 0..<Int64.max ~= sourceOffset
        else { return nil }
        self.partition = partition
        self.sourceOffset = sourceOffset
        offset = letter.offset
        timestamp = letter.timestamp
        message = FailureReason.shortened(facts[.message] ?? "")
        attempts = facts[.deliveryCount].flatMap { Int($0) }
        source = TopicPartition(topic: topic, partition: sourcePartition)
        identity = facts[.topicID]?.split(separator: "/") ?? []
        let hasContent = letter.key != nil || letter.value != nil || letter.headers.count > facts.count
        if identity.isEmpty, hasContent || groupCopiesRecords { adopt(letter) }
    }

    /// The record's place, like `topic-0@17`.
    var name: String { "\(source)@\(sourceOffset)" }

    var reason: DeadLetterReason { DeadLetterReason(message: message) }

    /// What is to be sent; nil unless the letter is ready.
    var record: ProducerRecord? {
        if case .ready(let record, _) = state { record } else { nil }
    }

    var needsOriginal: Bool {
        if case .needsOriginal = state { true } else { false }
    }

    var isSent: Bool {
        if case .sent = state { true } else { false }
    }

    /// Has the original read although the letter has a copy, since a redrive in place delivers whatever has its offset.
    mutating func requireOriginal() {
        copy = record
        state = .needsOriginal
    }

    /// Takes the record that is at `sourceOffset` now, if it is the one that died. It is another one if the topic was made
    /// anew, or if its log was truncated and has grown again.
    mutating func adopt(original: ConsumedRecord, topicID: UUID) {
        func checksum(_ bytes: UnsafeRawBufferPointer?) -> UInt32 { bytes.map { CRC32C.of($0) } ?? 0 }
        let found: [Substring] = [
            "\(topicID)", "\(original.timestamp)", "\(checksum(original.key))", "\(checksum(original.value))",
        ]
        let isSame =
            if let copy {
                copy.key == original.key.map(Array.init) && copy.value == original.value.map(Array.init)
            } else if identity.isEmpty {
                original.timestamp <= timestamp
            } else {
                found.starts(with: identity)
            }
        guard isSame else { return }
        originalTimestamp = original.timestamp
        adopt(original)
    }

    /// Directs a record with a key to the partition that it came from. Its producer may have another partitioner than
    /// this client, which would then separate it from the other records of its key.
    mutating func keepPartitionOfKey() {
        guard case .ready(var record, let redrives) = state, record.key != nil else { return }
        record.partition = source.partition
        state = .ready(record, redrives: redrives)
    }

    private mutating func adopt(_ content: ConsumedRecord) {
        var headers = content.headers.filter { DeadLetterHeader(key: $0.key) == nil }.map {
            RecordHeader(key: Array($0.key), value: $0.value.map(Array.init))
        }
        var redrives = 0
        if let index = headers.firstIndex(where: { $0.key.elementsEqual(Self.countHeader.utf8) }) {
            let count = headers.remove(at: index).value ?? []
            redrives = Int(UInt32(String(decoding: count, as: UTF8.self)) ?? 0)
        }
        headers.append(RecordHeader(key: Self.countHeader, value: Array("\(redrives + 1)".utf8)))
        let record = ProducerRecord(
            topic: source.topic, key: content.key.map(Array.init), value: content.value.map(Array.init),
            headers: headers)
        state = .ready(record, redrives: redrives)
    }
}
