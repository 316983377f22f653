import MartletBytes
import MartletKafkaClientCore
import MartletMetadata
import MartletMirroring
import MartletPlainText

extension ExportJournal {
    /// Reads the tables of an export from its topic, by the partitions of the mirrored topics.
    static func readTables(
        from topic: String, client: Client,
        completion: @escaping (Result<[TopicPartition: OffsetTable], ClientError>) -> Void
    ) {
        client.bounds(of: [TopicPartition(topic: topic, partition: 0)]) { result in
            guard case .success(let bounds) = result else { return completion(result.map { _ in [:] }) }
            var journal = ExportJournal()
            RangeReader.read(bounds.mapValues(LogRange.unverified), client: client) { record, _ in
                let key = record.key.map { String(decoding: $0, as: UTF8.self) }
                journal.apply((key ?? "", record.value.map(Array.init)))
                return true
            } completion: { result in
                completion(result.flatMap { journal.loadTables(of: topic) })
            }
        }
    }

    private func loadTables(of topic: String) -> Result<[TopicPartition: OffsetTable], ClientError> {
        do { return .success(try tables()) } catch {
            return .failure(ClientError(.malformedResponse, "reading \(topic): \(error.description.onOneLine)"))
        }
    }
}
