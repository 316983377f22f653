import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletRecords

extension RecordSearch {
    /// What one step of a replay has done.
    package struct ReplayStep {
        package let coverage: Coverage
        /// The records that were acknowledged.
        package fileprivate(set) var count = 0
        /// Why the first record that was not acknowledged has failed. The replay cannot go on then.
        package fileprivate(set) var failure: ClientError?
        /// What is left to replay. After a failure each partition begins at its first record that was not acknowledged.
        package fileprivate(set) var rest: OffsetRanges
    }

    /// For the producer of a replay: a large record may fit into a topic only compressed. Every client reads gzip.
    package static let replayCompression = Compression.gzip
    private static let maximumReplayBytes = 2 << 20

    /// Takes a step, and then writes its matches to a topic: with the same keys, values and headers, and with the present time,
    /// so that retention does not delete them at once. If the search fails nothing is written.
    package func replayStep(to topic: String, by producer: Producer, completion: @escaping AdminCompletion<ReplayStep>)
    {
        var records: [ProducerRecord] = []
        var origins: [(partition: TopicPartition, offset: Int64)] = []
        var bytes = 0
        let searched = orFail(completion) { (coverage: Coverage) in
            producer.send(all: records) { outcomes in
                var step = ReplayStep(coverage: coverage, rest: coverage.rest.ranges)
                step.count = outcomes.count { (try? $0.get()) != nil }
                for case (.failure(let error), let origin) in zip(outcomes, origins).reversed() {
                    let range = step.rest[origin.partition] ?? coverage.scanned[origin.partition]
                    step.rest[origin.partition] = origin.offset..<max(range?.upperBound ?? 0, origin.offset)
                    let message =
                        "copying offset \(origin.offset) of partition \(origin.partition.partition): \(error); "
                        + "\(step.count) of the last \(outcomes.count) records were written"
                    step.failure = ClientError(error.code, message, isInDoubt: error.isInDoubt)
                }
                completion(.success(step))
            }
        }
        step(
            accept: { record, partition in
                guard bytes < Self.maximumReplayBytes else { return false }
                bytes += record.size + 200 * (1 + record.headers.count)
                origins.append((partition, record.offset))
                let headers = record.headers.map { RecordHeader(key: Array($0.key), value: $0.value.map(Array.init)) }
                // Producers have different partitioners. In another partition a copy would not replace its key's value.
                let keepsPartition = partition.topic == topic && record.key != nil
                records.append(
                    ProducerRecord(
                        topic: topic, partition: keepsPartition ? partition.partition : nil,
                        key: record.key.map(Array.init), value: record.value.map(Array.init),
                        headers: headers))
                return true
            }, completion: searched)
    }
}
