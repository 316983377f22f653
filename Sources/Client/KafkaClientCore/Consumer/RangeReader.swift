import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Offsets by partition.
public typealias OffsetRanges = [TopicPartition: Range<Int64>]

/// The records of a partition from a position on.
public struct LogRange {
    let start: LogPosition
    let offsets: Range<Int64>

    /// - Parameter end: the offset after the last record.
    public init(from start: LogPosition, until end: Int64) {
        self.start = start
        offsets = start.offset..<max(start.offset, end)
    }

    /// Offsets in whichever log the partition has when they are read.
    public static func unverified(_ offsets: Range<Int64>) -> LogRange {
        LogRange(from: .unverified(offset: offsets.lowerBound), until: offsets.upperBound)
    }
}

/// Reads the records of some ranges of offsets, once. It reads only while it is retained.
///
/// It fails with UNKNOWN_TOPIC_ID if a topic is replaced by another of its name, in which the offsets would mean other records.
/// It fails with `logTruncated` if a log has lost records before the position.
/// It checks its progress once in each `callTimeout` of the client. Without any, it fails with CONCURRENT_TRANSACTIONS
/// if an open transaction is in the way, and otherwise with `timedOut`.
public final class RangeReader: ConsumerDelegate {
    /// What has not been read yet, without empty ranges. Not up to date while `visit` runs.
    public private(set) var rest: OffsetRanges
    /// How many offsets of the ranges were deleted before they could be read.
    public private(set) var deletedCount: Int64 = 0
    private let consumer: Consumer
    private let visit: (ConsumedRecord, TopicPartition) -> Bool
    private var completion: ((Result<Void, ClientError>) -> Void)?
    /// The end of the range whose records are being delivered, which saves a lookup for each.
    private var currentEnd: Int64?
    /// Partitions whose position was not in the log.
    private var resetting: Set<TopicPartition> = []
    private var histories: [TopicPartition: ReadHistory] = [:]
    /// For each partition, the offset at which readers of this isolation level had to wait in the last response.
    private var readableEnds: [TopicPartition: Int64] = [:]
    private var stallTimer: ClientTimer?

    /// - Parameters:
    ///   - fetchBytes: of one partition in a response, which has at most twice as many, or 1 MiB.
    ///   - waitsForRecords: turns the timeout off, for ranges that reach beyond the ends of their logs.
    ///   - visit: returns false to end the reading before this record.
    public init(
        _ ranges: [TopicPartition: LogRange], client: Client,
        isolationLevel: IsolationLevel = .readCommitted,
        fetchBytes: Int32 = 1 << 20,
        waitsForRecords: Bool = false,
        visit: @escaping (ConsumedRecord, TopicPartition) -> Bool,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var configuration = ConsumerConfiguration()
        configuration.isolationLevel = isolationLevel
        configuration.offsetReset = .earliest
        configuration.partitionMaximumBytes = fetchBytes
        configuration.maximumBytes = max(2 * fetchBytes, 1 << 20)
        consumer = Consumer(client: client, configuration: configuration)
        rest = ranges.mapValues(\.offsets).filter { !$0.value.isEmpty }
        self.visit = visit
        self.completion = completion
        consumer.delegate = self
        for (partition, range) in ranges where !range.offsets.isEmpty { consumer.assign(partition, at: range.start) }
        histories = consumer.positions.mapValues(\.history)
        if rest.isEmpty { client.loop.atEndOfTick { [weak self] in self?.stop() } }
        if !waitsForRecords { expectProgress() }
    }

    /// Reads with a reader that is retained until it ends. The parameters are those of `init`.
    package static func read(
        _ ranges: [TopicPartition: LogRange], client: Client, isolationLevel: IsolationLevel = .readCommitted,
        fetchBytes: Int32 = 1 << 20, visit: @escaping (ConsumedRecord, TopicPartition) -> Bool,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var reader: RangeReader?
        reader = RangeReader(
            ranges, client: client, isolationLevel: isolationLevel, fetchBytes: fetchBytes, visit: visit
        ) { result in
            // This closure has retained the reader, which retains the closure. That cycle ends here.
            _ = reader.take()
            completion(result)
        }
    }

    /// The starts of `rest`, at which another reader continues.
    public var positions: LogPositions {
        var positions = LogPositions()
        for (partition, range) in rest { positions[partition] = histories[partition]?.position(at: range.lowerBound) }
        return positions
    }

    /// Ends the reading with a success, unless it has ended.
    public func stop() { finish(.success(())) }

    public func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        if currentEnd == nil {
            finishReset(of: partition)
            currentEnd = completion == nil ? nil : rest[partition]?.upperBound
        }
        guard let currentEnd else { return }
        guard record.offset < currentEnd else { return advance(partition, to: currentEnd) }
        guard !visit(record, partition) else { return }
        advance(partition, to: record.offset)
        stop()
    }

    public func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        readableEnds[partition] = end
        finishReset(of: partition)
        advance(partition, to: position)
    }

    public func consumer(_ consumer: Consumer, lost position: LostPosition) {
        guard position.reason == .outOfRange else { return finish(.failure(position.error)) }
        resetting.insert(position.partition)
    }

    public func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        finish(.failure(error))
    }

    private func finishReset(of partition: TopicPartition) {
        guard resetting.remove(partition) != nil, let range = rest[partition],
            let start = consumer.position(of: partition)
        else { return }
        guard start >= range.lowerBound else {
            let message = "\(partition) ends before offset \(range.lowerBound) now"
            return finish(.failure(ClientError(.broker(.offsetOutOfRange), message)))
        }
        deletedCount &+= min(start, range.upperBound) - range.lowerBound
    }

    private func advance(_ partition: TopicPartition, to position: Int64) {
        currentEnd = nil
        guard let end = rest[partition]?.upperBound, completion != nil else { return }
        rest[partition] = position < end ? position..<end : nil
        if position >= end { consumer.unassign(partition) }
        if rest.isEmpty { stop() }
    }

    private func expectProgress() {
        let client = consumer.client
        stallTimer = client.loop.schedule(after: client.configuration.callTimeout) { [weak self, earlier = rest] in
            guard let self else { return }
            stallTimer = nil
            guard rest == earlier, let (partition, range) = rest.min(by: { $0.key < $1.key }) else {
                return expectProgress()
            }
            finish(.failure(stallError(of: partition, at: range.lowerBound)))
        }
    }

    private func stallError(of partition: TopicPartition, at position: Int64) -> ClientError {
        guard consumer.configuration.isolationLevel == .readCommitted, let end = readableEnds[partition],
            end <= position
        else { return .stalled(partition) }
        return ClientError(.broker(.concurrentTransactions), "\(partition) has an open transaction at offset \(end)")
    }

    private func finish(_ result: Result<Void, ClientError>) {
        if let timer = stallTimer.take() { consumer.client.loop.cancel(timer) }
        consumer.close()
        completion.take()?(result)
    }
}

extension ClientError {
    /// For a reader that has made no progress.
    package static func stalled(_ partition: TopicPartition) -> ClientError {
        ClientError(
            .timedOut, "\(partition) cannot be read now: it has no leader, a quota is used up, or its bucket is away")
    }
}
