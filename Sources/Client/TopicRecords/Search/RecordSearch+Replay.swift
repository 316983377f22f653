import Admin
import Bytes
import KafkaClientCore
import Records

extension RecordSearch {
    /// For the producer of a replay: a large record may fit into a topic only compressed. Every client reads gzip.
    package static let replayCompression = Compression.gzip
    private static let maximumReplayBytes = 2 << 20

    /// Takes a step, and then writes its matches to a topic: with the same keys, values and headers, and with the present time,
    /// so that retention does not delete them at once. If the step fails nothing is written.
    ///
    /// - Parameter completion: gets the number of records when all are acknowledged. After an error some may be written.
    package func replayStep(
        to topic: String, by producer: Producer, completion: @escaping AdminCompletion<(count: Int, coverage: Coverage)>
    ) {
        var (records, origins, bytes) = ([ProducerRecord](), [(partition: Int32, offset: Int64)](), 0)
        let searched = orFail(completion) { (coverage: Coverage) in
            producer.send(all: records) { outcomes in
                for case (.failure(let error), let origin) in zip(outcomes, origins) {
                    let written = outcomes.count { (try? $0.get()) != nil }
                    let message =
                        "copying offset \(origin.offset) of partition \(origin.partition): \(error); "
                        + "\(written) of the last \(outcomes.count) records were written"
                    return completion(.failure(ClientError(error.code, message, isInDoubt: error.isInDoubt)))
                }
                completion(.success((outcomes.count, coverage)))
            }
        }
        step(
            accept: { record, partition in
                guard bytes < Self.maximumReplayBytes else { return false }
                bytes += record.size + 200 * (1 + record.headers.count)
                origins.append((partition.partition, record.offset))
                let headers = record.headers.map { RecordHeader(key: Array($0.key), value: $0.value.map(Array.init)) }
                records.append(
                    ProducerRecord(
                        topic: topic, key: record.key.map(Array.init), value: record.value.map(Array.init),
                        headers: headers))
                return true
            }, completion: searched)
    }
}
