import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMirroring
import MartletRuntime

/// One transaction at the target: records, and the entries of the journal that say where they are.
///
/// The tables are made of the offsets that the records get if nobody else writes, and are committed only if the target's responses
/// have confirmed each of them.
final class ExportTransaction {
    /// By the partitions of the source: what holds once the transaction is committed.
    var tables: [TopicPartition: OffsetTable] = [:]
    private let producer: Producer
    private let journal: String
    private let eventLoop: EventLoop
    private let begunAt: MonotonicTime
    private var trouble: ExportTrouble?

    init(_ producer: Producer, journal: String, on eventLoop: EventLoop) {
        self.producer = producer
        self.journal = journal
        self.eventLoop = eventLoop
        begunAt = eventLoop.now
    }

    /// - Parameter completion: is given nil after the commit.
    func write(
        _ parts: [TopicPartition: RecordExporter.ExportedPartition], completion: @escaping (ExportTrouble?) -> Void
    ) {
        for (partition, exported) in parts {
            var table = exported.table
            for (index, (offset, record)) in exported.waiting.enumerated() {
                let expected = exported.nextTarget &+ Int64(index)
                guard table.append(source: offset, target: expected) else {
                    return completion(
                        .lost("\(partition) has offset \(offset) out of order", exported: exported.name.topic))
                }
                send(record, expecting: expected)
            }
            table.advance(to: exported.read.position)
            for (key, value) in table.takeEntries(of: exported.name) {
                send(ProducerRecord(topic: journal, partition: 0, key: Array(key.utf8), value: value), expecting: nil)
            }
            tables[partition] = table
        }
        producer.flush { [self] in
            if let trouble { return completion(trouble) }
            producer.commitTransaction { [self] result in
                if case .failure(let error) = result { completion(judge(error)) } else { completion(nil) }
            }
        }
    }

    private func send(_ record: ProducerRecord, expecting expected: Int64?) {
        producer.send(record) { [self] result in
            switch result {
            case .failure(let error):
                if trouble == nil, error.code != .abandoned { trouble = judge(error) }
            case .success(let written):
                guard trouble == nil, let expected, written.offset != expected else { return }
                trouble = .doubt("\(written.partition) has grown by something that this mirror has not written")
            }
        }
    }

    private func judge(_ error: ClientError) -> ExportTrouble {
        let hasTimedOut = eventLoop.now - begunAt >= producer.configuration.transactionTimeout
        switch error.code {
        case .broker(.producerFenced), .broker(.invalidProducerEpoch):
            // To begin again would fence the other command in its turn.
            return hasTimedOut
                ? .doubt("a transaction has timed out")
                : .refusal(
                    "another command has taken this mirror over: \(error)",
                    advice: "A mirror runs only once at a time. Give each mirror into this cluster its own --name.")
        case .broker(.messageTooLarge), .broker(.recordListTooLarge):
            return .refusal("\(error)", advice: "Let the mirrored topics take more by --set max.message.bytes=BYTES.")
        case .broker(.invalidRecord), .broker(.invalidTimestamp):
            return .refusal(
                "\(error)",
                advice: "--set changes what the mirrored topics take: records without a key need cleanup.policy=delete."
            )
        case .broker(.transactionAbortable), .broker(.invalidTxnState), .broker(.invalidProducerIdMapping),
            .broker(.outOfOrderSequenceNumber), .broker(.unknownProducerId), .broker(.unknownServerError):
            return .doubt("\(error)")
        default: return error.isRetriable ? .doubt("\(error)") : .target(error)
        }
    }
}
