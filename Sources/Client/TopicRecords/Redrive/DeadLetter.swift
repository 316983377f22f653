import Admin
import Bytes
import KafkaClientCore
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import Records
import Runtime

/// What a dead letter (KIP-1191) says about its record.
struct DeadLetter {
    /// On a record that was sent back: how often.
    private static let countHeader = "__martlet.redrive.count"

    let source: TopicPartition
    let offset: Int64
    /// Of the topic when the record died, if the letter has it.
    fileprivate let topicID: String?
    /// What to send; nil while the letter has no copy.
    private(set) var record: ProducerRecord?
    private(set) var redrives = 0

    /// nil unless it is a dead letter of this group.
    init?(_ letter: ConsumedRecord, of group: String) {
        var facts: [DeadLetterHeader: String] = [:]
        for header in letter.headers {
            if let name = DeadLetterHeader(key: header.key) {
                facts[name] = header.value.map { String(decoding: $0, as: UTF8.self) }
            }
        }
        guard facts[.group] == group, let topic = facts[.topic],
            let partition = facts[.partition].flatMap({ Int32($0) }),
            let offset = facts[.offset].flatMap({ Int64($0) }), 0..<Int64.max ~= offset
        else { return nil }
        (source, self.offset, topicID) = (TopicPartition(topic: topic, partition: partition), offset, facts[.topicID])
        if letter.key != nil || letter.value != nil || letter.headers.count > facts.count { adopt(letter) }
    }

    fileprivate mutating func adopt(_ content: ConsumedRecord) {
        var headers = content.headers.filter { DeadLetterHeader(key: $0.key) == nil }.map {
            RecordHeader(key: Array($0.key), value: $0.value.map(Array.init))
        }
        if let place = headers.firstIndex(where: { $0.key.elementsEqual(Self.countHeader.utf8) }) {
            redrives = Int(UInt32(String(decoding: headers.remove(at: place).value ?? [], as: UTF8.self)) ?? 0)
        }
        headers.append(RecordHeader(key: Self.countHeader, value: Array("\(redrives + 1)".utf8)))
        record = ProducerRecord(
            topic: source.topic, key: content.key.map(Array.init), value: content.value.map(Array.init),
            headers: headers)
    }
}

/// Reads the records of dead letters that have no copy, as far as their topics still have them.
final class OriginalReader {
    /// Records that are further apart are read by separate fetches.
    private static let span: Int64 = 1_000

    private var letters: [DeadLetter]
    private let client: Client
    private let completion: AdminCompletion<[DeadLetter]>
    /// Places in `letters`.
    private var wanted: [Int]
    private var reader: RangeReader?

    init(
        _ letters: [DeadLetter], of topics: Set<String>, _ client: Client,
        completion: @escaping AdminCompletion<[DeadLetter]>
    ) {
        (self.letters, self.client, self.completion) = (letters, client, completion)
        wanted = letters.indices.filter { letters[$0].record == nil && topics.contains(letters[$0].source.topic) }
    }

    func start() {
        guard !wanted.isEmpty else { return read() }
        let measured = orFail(completion) { [self] (bounds: OffsetRanges) in
            wanted.removeAll { bounds[letters[$0].source]?.contains(letters[$0].offset) != true }
            read()
        }
        let found = orFail(completion) { [self] (cluster: ClusterMetadata) in
            wanted = wanted.filter {
                cluster.partition(letters[$0].source) != nil
                    && [nil, cluster.topics[letters[$0].source.topic]?.id.description].contains(letters[$0].topicID)
            }
            client.bounds(
                of: Array(Set(wanted.map { letters[$0].source })), isolationLevel: .readUncommitted,
                completion: measured)
        }
        client.describeCluster(topics: Array(Set(wanted.map { letters[$0].source.topic })), completion: found)
    }

    private func read() {
        guard let first = wanted.map({ letters[$0] }).min(by: { $0.offset < $1.offset }) else {
            return completion(.success(letters))
        }
        let near = Dictionary(
            grouping: wanted.filter {
                letters[$0].source == first.source && letters[$0].offset - first.offset < Self.span
            }
        ) { letters[$0].offset }
        wanted.removeAll(where: Set(near.values.joined()).contains)
        let timer = client.loop.schedule(after: client.configuration.callTimeout) { [self] in reader?.stop() }
        reader = RangeReader(
            [first.source: first.offset..<(near.keys.max() ?? first.offset) + 1], client: client,
            isolationLevel: .readUncommitted, fetchBytes: 64 << 10
        ) { [self] record, _ in
            for place in near[record.offset] ?? [] { letters[place].adopt(record) }
            return true
        } completion: { [self] result in
            client.loop.cancel(timer)
            let isComplete = reader.take()?.rest.isEmpty ?? false
            orFail(completion) {
                if isComplete { self.read() } else { self.completion(.failure(.stalled(first.source))) }
            }(result)
        }
    }
}
