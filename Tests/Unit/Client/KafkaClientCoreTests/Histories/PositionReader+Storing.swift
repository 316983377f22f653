import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring
import MartletRecords
import MartletRuntime
import MartletScriptedLinks
import MartletShareDelivery
import MartletTestSupport
import Testing

@testable import MartletConsoleService
@testable import MartletMirrorTools
@testable import MartletTopicRecords

/// Each reader's own code makes, stores and checks its position. These functions stand in for the services around it.
extension PositionReader {
    /// Continues at the stored position. Returns the letters that are read, or nil for an error.
    typealias Resume = () throws -> [String]?

    /// Reads the log to its end, and stores that position.
    func storePosition(in log: ChangingLog) throws -> Resume {
        switch self {
        case .runningConsumer: keepConsumer(of: log)
        case .storedPosition: storeLogPosition(in: log)
        case .resetGroup: try commitReset(in: log)
        case .httpCursor: try storeCursor(in: log)
        case .export: storeOffsetTable(of: log)
        case .shareGroup: storeShareState(of: log)
        case .redrive: storeRedriveProgress(in: log)
        case .streamsStore: try storeCheckpoint(of: log)
        case .mirror: try keepLastBatch(of: log)
        }
    }

    private func keepConsumer(of log: ChangingLog) -> Resume {
        let consumer = LetterConsumer(of: log)
        _ = consumer.read(from: .unverified(offset: 0))
        return { consumer.read() }
    }

    private func readToEnd(of log: ChangingLog) -> LogPosition {
        let reader = LetterConsumer(of: log)
        _ = reader.read(from: .unverified(offset: 0))
        return reader.consumer.position(at: log.highWatermark, of: log.partition)
    }

    private func storeLogPosition(in log: ChangingLog) -> Resume {
        let position = readToEnd(of: log)
        return { LetterConsumer(of: log).read(from: position) }
    }

    private func commitReset(in log: ChangingLog) throws -> Resume {
        let plan = ResetPlan(group: "g", type: .consumer, moves: [OffsetMove(log.partition, to: log.highWatermark)])
        log.test.client.admin.groups.reset(by: plan) { _ in }
        log.runClient()
        try #require(log.stored.committed?.committedOffset == log.highWatermark)
        return {
            let position = log.stored.committed.map {
                LogPosition(topicID: .zero, offset: $0.committedOffset, leaderEpoch: $0.committedLeaderEpoch)
            }
            return LetterConsumer(of: log).read(from: position ?? .unverified(offset: 0))
        }
    }

    private func storeCursor(in log: ChangingLog) throws -> Resume {
        func read(_ selection: inout RecordSelection) -> [String]? {
            var letters: [String]? = []
            let reader = RangeReader(selection.logRanges(selection.ranges), client: log.newClient()) { record, _ in
                letters?.append(record.letter)
                return true
            } completion: { result in
                if case .failure = result { letters = nil }
            }
            log.runClient()
            selection.advance(to: reader)
            return letters
        }
        let topic = log.partition.topic
        var selection = RecordSelection(
            topic: topic, topicID: log.topicID, ranges: [log.partition: 0..<Int64.max], unavailable: [])
        _ = read(&selection)
        var decoded = try #require(RecordSelection.decode(selection.encoded(at: .newest), topic: topic))
        return { read(&decoded) }
    }

    private func storeOffsetTable(of log: ChangingLog) -> Resume {
        let position = readToEnd(of: log)
        var table = OffsetTable(
            sourceName: log.partition.topic, sourceId: position.topicID, targetId: .zero, position: position.offset,
            targetEnd: 0)
        table.leaderEpoch = position.leaderEpoch
        var journal = ExportJournal()
        for entry in table.takeEntries(of: log.partition) { journal.apply(entry) }
        return {
            let stored = try #require(try journal.tables()[log.partition])
            return LetterConsumer(of: log, goesOnAfterLoss: false).read(from: stored.sourcePosition)
        }
    }

    private func storeShareState(of log: ChangingLog) -> Resume {
        let position = log.highWatermark
        // A coordinator keeps the states by topic id.
        let histories = [log.topicID: ShareLogHistory(of: log, below: position)]
        return {
            guard let history = histories[log.topicID] else { return log.letters(from: 0) }
            return log.letters(from: history.divergingOffset(in: log) ?? position)
        }
    }

    private func storeRedriveProgress(in log: ChangingLog) -> Resume {
        var stored: GroupOffset?
        func sendLetters() -> [String]? {
            var progress = RedriveProgress(stored: stored, log: log.offsets, topicID: log.topicID)
            var sent: [ChangingLog.Record] = []
            for record in log.records {
                let stamp = RedriveProgress.Stamp(
                    offset: record.offset, leaderEpoch: record.leaderEpoch, timestamp: record.timestamp)
                let wasSent = progress.observe(stamp, isLetter: true)
                if !wasSent { sent.append(record) }
            }
            stored = progress.committed(afterSending: Set(sent.map(\.offset)))
            return sent.map(\.letter)
        }
        _ = sendLetters()
        return sendLetters
    }

    private func keepLastBatch(of log: ChangingLog) throws -> Resume {
        let end = log.highWatermark
        let local = PartitionMirror.Position(start: 0, end: end)
        let fingerprint = try log.records.last?.batch.withUnsafeBytes {
            BatchFingerprint(try RecordBatchView($0), scratch: CodecScratch())
        }
        let lastBatch = try #require(fingerprint)
        return {
            var mirror = PartitionMirror()
            _ = mirror.receive(sourceStart: 0, end: log.highWatermark, at: local, now: 0)
            mirror.receive(lastBatch: lastBatch)
            guard case .records(let offset) = mirror.need(at: local) else { return [] }
            var response = FetchResponsePartition(index: 0)
            response.highWatermark = log.highWatermark
            let batches = log.records.filter { $0.offset >= offset }.flatMap(\.batch)
            let verdict = batches.withUnsafeBytes { mirror.judge(response, $0, at: local, scratch: CodecScratch()) }
            if case .halt = verdict { return nil }
            return verdict == .append ? log.letters(from: end) : []
        }
    }
}

private final class LetterConsumer: ConsumerDelegate {
    let consumer: Consumer
    private let log: ChangingLog
    private var letters: [String]?

    init(of log: ChangingLog, goesOnAfterLoss: Bool = true) {
        self.log = log
        var configuration = ConsumerConfiguration()
        configuration.resumesAfterTruncation = goesOnAfterLoss
        configuration.rereadsReplacedLogs = goesOnAfterLoss
        consumer = Consumer(client: log.newClient(), configuration: configuration)
        consumer.delegate = self
    }

    func read(from position: LogPosition? = nil) -> [String]? {
        if let position { consumer.assign(log.partition, at: position) }
        letters = []
        log.runClient()
        return letters
    }

    func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        letters?.append(record.letter)
    }

    func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {}

    func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) { letters = nil }
}

extension ChangingLog {
    /// A client that has no metadata from before, like that of a new process.
    fileprivate func newClient() -> Client {
        Client(loop: test.loop, configuration: test.client.configuration, seed: 1)
    }

    fileprivate func runClient() { test.loop.run(limit: .seconds(10)) }
}

extension ConsumedRecord {
    fileprivate var letter: String { value.map { String(decoding: $0, as: UTF8.self) } ?? "" }
}
