import MartletBytes
import MartletKafkaClientCore
import MartletMetadata
import MartletMirroring
import MartletPlainText

/// Reads the tables of an export from its journal. It reads only while somebody holds it.
final class JournalReading: TargetReader {
    private var reader: RangeReader?
    private var journal = ExportJournal()

    init(
        _ topic: String, client: Client,
        completion: @escaping (Result<[TopicPartition: OffsetTable], ClientError>) -> Void
    ) {
        client.bounds(of: [TopicPartition(topic: topic, partition: 0)]) { [weak self] result in
            guard case .success(let bounds) = result else { return completion(result.map { _ in [:] }) }
            self?.reader = RangeReader(bounds.mapValues(LogRange.unverified), client: client) { [weak self] record, _ in
                let key = record.key.map { String(decoding: $0, as: UTF8.self) }
                self?.journal.apply((key ?? "", record.value.map(Array.init)))
                return true
            } completion: { [weak self] result in
                guard let self else { return }
                completion(result.flatMap { self.loadTables(of: topic) })
            }
        }
    }

    var rest: OffsetRanges { reader?.rest ?? [:] }

    private func loadTables(of topic: String) -> Result<[TopicPartition: OffsetTable], ClientError> {
        defer { journal = ExportJournal() }
        do { return .success(try journal.tables()) } catch {
            return .failure(ClientError(.malformedResponse, "reading \(topic): \(error.description.printable)"))
        }
    }
}
