import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol

/// Reads the originals of the dead letters that need them. Each such letter becomes undecided or failed.
final class OriginalReader {
    /// Records that are further apart are read by separate fetches.
    private static let span: Int64 = 1_000

    private var letters: [DeadLetter]
    private let cluster: ClusterMetadata
    private let client: Client
    private let completion: ([DeadLetter]) -> Void
    private var logs = OffsetRanges()

    /// - Parameter cluster: describes the topics of the letters.
    init(
        _ letters: [DeadLetter], cluster: ClusterMetadata, client: Client, completion: @escaping ([DeadLetter]) -> Void
    ) {
        self.letters = letters
        self.cluster = cluster
        self.client = client
        self.completion = completion
    }

    func readNext() {
        resolve(as: .undecided) {
            cluster.partition($0.source) == nil || logs[$0.source]?.contains($0.sourceOffset) == false
        }
        guard let first = letters.filter(\.needsOriginal).min(by: { $0.sourceOffset < $1.sourceOffset }) else {
            return completion(letters)
        }
        guard logs[first.source] == nil else { return read(near: first) }
        client.bounds(of: [first.source]) { [self] result in
            switch result {
            case .success(let bounds): note(log: bounds[first.source] ?? 0..<0, of: first.source)
            case .failure(let error): resolve(as: .failed(error)) { $0.source == first.source }
            }
            readNext()
        }
    }

    private func note(log offsets: Range<Int64>, of partition: TopicPartition) {
        logs[partition] = offsets
        for index in letters.indices where letters[index].source == partition {
            letters[index].noteLogStart(offsets.lowerBound, topicID: topicID(of: partition))
        }
    }

    private func topicID(of partition: TopicPartition) -> UUID { cluster.topics[partition.topic]?.id ?? .zero }

    private func read(near first: DeadLetter) {
        func isNear(_ letter: DeadLetter) -> Bool {
            letter.needsOriginal && letter.source == first.source
                && letter.sourceOffset - first.sourceOffset < Self.span
        }
        let indices = Dictionary(grouping: letters.indices.filter { isNear(letters[$0]) }) { letters[$0].sourceOffset }
        let offsets = first.sourceOffset..<(indices.keys.max() ?? first.sourceOffset) + 1
        let topicID = topicID(of: first.source)
        client.readRecords(at: offsets, of: first.source) { [self] record in
            for index in indices[record.offset] ?? [] { letters[index].adopt(original: record, topicID: topicID) }
        } completion: { [self] result in
            switch result {
            case .success: resolve(as: .undecided, where: isNear)
            case .failure(let error) where error.code == .timedOut:
                resolve(as: .failed(error)) { $0.source == first.source }
            case .failure(let error) where error.code == .broker(.corruptMessage):
                // The records behind the damage may be whole. The next read begins at the next open letter.
                resolve(as: .failed(error)) { $0.source == first.source && $0.sourceOffset == first.sourceOffset }
            case .failure(let error): resolve(as: .failed(error), where: isNear)
            }
            readNext()
        }
    }

    private func resolve(as state: DeadLetter.State, where condition: (DeadLetter) -> Bool) {
        for index in letters.indices where letters[index].needsOriginal && condition(letters[index]) {
            letters[index].state = state
        }
    }
}
