import MartletBrokerCore
import MartletBugInjection
import MartletBytes
import MartletKafkaProtocol
import MartletLogStorage
import MartletPartitions
import MartletRuntime
import MartletShareDelivery

/// Reads the log for a group with an order or with delays, one `LogScan` at a time and for one purpose.
final class LogScanner {
    private enum State {
        case idle
        case scanning
        /// A read has failed, and a timer runs.
        case backingOff
    }

    private static let backoff = Interval.seconds(1)

    /// Why the last read has failed.
    private(set) var problem: String?
    private let purpose: LogScan.Purpose
    private var state = State.idle
    /// Whether the bucket has just failed to deliver records. It must not hold up the scans of the local ones.
    private var avoidsBucket = false

    init(for purpose: LogScan.Purpose) { self.purpose = purpose }

    var isIdle: Bool { state == .idle }

    /// Begins a scan if the partition's records ask for one. They never change before this returns.
    func scanIfNeeded(_ partition: SharePartition) {
        guard state == .idle else { return }
        let end = partition.readableEnd
        let start = avoidsBucket ? min(partition.hosted.log.localStartOffset, end) : 0
        guard let offset = partition.records?.nextScanOffset(for: purpose, in: start..<end, wall: partition.wall) else {
            if !avoidsBucket { problem = nil }
            return
        }
        state = .scanning
        partition.environment.writer.beforeWrites { [self] in read(offset..<end, of: partition) }
    }

    private func read(_ offsets: Range<Int64>, of partition: SharePartition) {
        guard !partition.isClosed else { return }
        let keepsFewRecords = purpose == .newRecords && partition.cacheSize == .reduced
        let maxBytes = keepsFewRecords ? SharePartition.scanBytes / 16 : SharePartition.scanBytes
        partition.scan(offsets, maxBytes: maxBytes) { [self] outcome in
            switch outcome {
            case .scanned(let scan): finish(scan, in: partition)
            case .outdated: finish(nil, in: partition)
            case .downloading: avoidBucket(for: SharePartition.downloadPollInterval, in: partition)
            case .failed(let error): fail(at: offsets.lowerBound, with: error, in: partition)
            }
        }
    }

    /// Without a scan, the records only get to ask for another.
    private func finish(_ scan: LogScan?, in partition: SharePartition) {
        state = .idle
        if scan != nil, !avoidsBucket { problem = nil }
        guard let scan else { return partition.changeRecords { _ in } }
        partition.apply(scan, for: purpose)
    }

    private func fail(at offset: Int64, with error: ErrorCode, in partition: SharePartition) {
        guard !partition.isClosed else { return }
        let reason = "the log cannot be read at offset \(offset): \(error)"
        if reason != problem {
            problem = reason
            partition.warn("a share group cannot look ahead: its records wait", reason: reason)
        }
        guard offset >= partition.hosted.log.localStartOffset else {
            return avoidBucket(for: Self.backoff, in: partition)
        }
        state = .backingOff
        partition.environment.loop.schedule(after: Self.backoff) { [self] in finish(nil, in: partition) }
    }

    private func avoidBucket(for interval: Interval, in partition: SharePartition) {
        state = .idle
        avoidsBucket = true
        partition.environment.loop.schedule(after: interval) { [self] in
            avoidsBucket = false
            scanIfNeeded(partition)
        }
        scanIfNeeded(partition)
    }
}

extension SharePartition {
    enum ScanOutcome {
        case scanned(LogScan)
        /// The log's start or its readable end has moved into the offsets.
        case outdated
        /// The records are on their way from the bucket.
        case downloading
        case failed(ErrorCode)
    }

    static var scanBytes: Int { Threshold.shareDeferral.isSmall ? 256 : 512 << 10 }

    /// Scans the first of the offsets, which must not be empty. It may complete before it returns.
    func scan(
        _ offsets: Range<Int64>, maxBytes: Int = SharePartition.scanBytes, completion: @escaping (ScanOutcome) -> Void
    ) {
        let deleted = offsets.clamped(to: 0..<hosted.log.logStartOffset)
        guard deleted.isEmpty else { return completion(.scanned(LogScan(ofEmpty: deleted))) }
        // The group may have changed to committed records, so that an empty read would prove nothing.
        guard offsets.upperBound <= readableEnd else { return completion(.outdated) }

        readBatches(from: offsets.lowerBound, maxBytes: maxBytes, readsCommitted: rules.readsCommitted) {
            [self] outcome in
            switch outcome {
            case .success(let read) where read.isDownloading: completion(.downloading)
            case .success(let read) where read.bytes.isEmpty: completion(.scanned(LogScan(ofEmpty: offsets)))
            case .success(let read): decode(read, at: offsets, completion: completion)
            case .failure where offsets.lowerBound < hosted.log.logStartOffset: completion(.outdated)
            case .failure(let error): completion(.failed(error.code))
            }
        }
    }

    private func decode(_ read: Batches, at offsets: Range<Int64>, completion: @escaping (ScanOutcome) -> Void) {
        environment.loop.run(
            on: environment.writer.pool,
            job: { read.bytes.withUnsafeBytes { LogScan(of: offsets, in: $0, skipping: read.aborted) } }
        ) { scan in
            completion(scan.map(ScanOutcome.scanned) ?? .failed(.corruptMessage))
        }
    }
}
