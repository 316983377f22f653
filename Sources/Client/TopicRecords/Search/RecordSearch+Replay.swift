import Admin
import Bytes
import KafkaClientCore
import Records

extension RecordSearch {
    private static let maximumReplayBytes = 2 << 20

    /// Takes a step, and then writes its matches to a topic: with the same keys, values and headers, and with the present time,
    /// so that retention does not delete them at once. If the step fails nothing is written.
    ///
    /// - Parameter completion: gets the number of records when all are acknowledged. After an error some may be written.
    package func replayStep(
        to topic: String, by producer: Producer, completion: @escaping AdminCompletion<(count: Int, coverage: Coverage)>
    ) {
        var (records, bytes) = ([ProducerRecord](), 0)
        let searched = orFail(completion) { (coverage: Coverage) in
            producer.send(all: records) { outcomes in
                for case .failure(let error) in outcomes {
                    let written = outcomes.count { (try? $0.get()) != nil }
                    let message = "\(error); \(written) of the last \(outcomes.count) records were written"
                    return completion(.failure(ClientError(error.code, message, isInDoubt: error.isInDoubt)))
                }
                completion(.success((outcomes.count, coverage)))
            }
        }
        step(
            accept: { record, _ in
                guard bytes < Self.maximumReplayBytes else { return false }
                bytes += record.size + 200 * (1 + record.headers.count)
                let headers = record.headers.map { RecordHeader(key: Array($0.key), value: $0.value.map(Array.init)) }
                records.append(
                    ProducerRecord(
                        topic: topic, key: record.key.map(Array.init), value: record.value.map(Array.init),
                        headers: headers))
                return true
            }, completion: searched)
    }
}
