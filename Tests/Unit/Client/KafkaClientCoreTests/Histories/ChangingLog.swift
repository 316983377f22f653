import MartletBytes
import MartletKafkaProtocol
import MartletRecords
import MartletScriptedLinks
import MartletShareDelivery

/// A partition of a fake broker that goes through a `LogHistory`. Each letter is a record in a batch of its own.
final class ChangingLog {
    struct Record {
        let letter: String
        let offset: Int64
        let leaderEpoch: Int32
        let timestamp: Int64
        let batch: [UInt8]
    }

    let test = TestClient()
    let partition = TopicPartition(topic: "t", partition: 0)

    init() {
        test.broker.createTopic(partition.topic)
        lead(inEpoch: 1, keeping: 0, appending: "ab")
        lead(inEpoch: 2, keeping: 2, appending: "cd")
    }

    var stored: FakeBroker.Log { test.broker.logs[partition] ?? FakeBroker.Log(id: .zero) }
    var topicID: UUID { stored.id }

    var records: [Record] {
        let letters = test.broker.values(partition)
        return test.broker.headers(stored).enumerated().map { index, header in
            Record(
                letter: letters[index], offset: header.baseOffset, leaderEpoch: header.partitionLeaderEpoch,
                timestamp: header.maxTimestamp, batch: stored.batches[index])
        }
    }

    func letters(from offset: Int64) -> [String] { records.filter { $0.offset >= offset }.map(\.letter) }

    func apply(_ history: LogHistory) {
        switch history {
        case .truncation: lead(inEpoch: 3, keeping: 2, appending: "wxyz")
        case .twoUncleanElections:
            lead(inEpoch: 1, keeping: 2, appending: "wxy")
            lead(inEpoch: 3, keeping: 5, appending: "z")
        case .restore: lead(inEpoch: 65_000_000, keeping: 2, appending: "wxyz")
        case .reusedEpoch: lead(inEpoch: 2, keeping: 2, appending: "wxyz")
        case .recreatedTopic:
            test.broker.logs[partition] = FakeBroker.Log(id: UUID(high: 8, low: 8))
            lead(inEpoch: 1, keeping: 0, appending: "uv")
            lead(inEpoch: 2, keeping: 2, appending: "wxyz")
        case .compaction:
            lead(inEpoch: 3, keeping: 4, appending: "yz")
            test.broker.logs[partition]?.batches.removeSubrange(2..<4)
        case .cleanElection: lead(inEpoch: 3, keeping: 4, appending: "yz")
        }
    }

    /// - Parameter read: the letters that a reader has got after its return; nil for an error.
    func judge(_ read: [String]?) -> ReaderOutcome {
        guard let read else { return .fails }
        let unseen = letters(from: 0).filter { $0 > "d" }
        guard Set(read).isSuperset(of: unseen) else { return .skips }
        return read == unseen ? .exact : .repeats
    }

    private func lead(inEpoch epoch: Int32, keeping count: Int, appending letters: String) {
        test.broker.restart(partition, inEpoch: epoch, keeping: count)
        test.broker.append(letters: letters, to: partition)
    }
}

extension ChangingLog: LeaderLog {
    var leaderEpoch: LeaderEpoch { LeaderEpoch(test.broker.leaders[partition]?.epoch ?? 0) }
    var offsets: Range<Int64> { stored.startOffset..<stored.endOffset }
    var highWatermark: Int64 { stored.endOffset }

    func epoch(at offset: Int64) -> LeaderEpoch? {
        records.last { $0.offset <= offset }.map { LeaderEpoch($0.leaderEpoch) }
    }

    func end(of epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        let end = test.broker.end(ofEpoch: epoch.rawValue, in: stored, leaderEpoch: leaderEpoch.rawValue)
        return (LeaderEpoch(end.epoch), end.endOffset)
    }
}
