import MartletBytes
import MartletFiles

/// Compares the files that only the next recovery would read with what an open log has in memory.
///
/// A sync may be writing one of them meanwhile. So a bad file counts only if a second scrub finds it too.
struct DerivedFileScrub: Sendable {
    private struct Expectation: Sendable {
        let name: String
        /// Where a recovery has to begin, to write the file again.
        let offset: Int64
        var mustExist = true
        let isValid: @Sendable ([UInt8]) -> Bool
    }

    private let location: LogLocation
    private var expectations: [Expectation] = []

    init(_ log: Log) {
        location = log.location
        expectLeaderEpochs(of: log)
        expectSnapshots(of: log)
        expectTransactions(of: log)
    }

    private mutating func expectLeaderEpochs(of log: Log) {
        let epochs = log.epochs
        let starts = epochs.entries.map { max($0.startOffset, log.localStartOffset) }.filter { $0 < log.recoveryPoint }
        guard !starts.isEmpty, !log.syncState.dirty.leaderEpochs else { return }
        expectations.append(
            Expectation(name: LogFiles.leaderEpochCheckpoint, offset: log.segments.active.baseOffset) { bytes in
                guard let stored = LeaderEpochCache.decode(bytes) else { return false }
                return starts.allSatisfy { stored.epoch(at: $0) == epochs.epoch(at: $0) }
            })
    }

    private mutating func expectSnapshots(of log: Log) {
        for offset in log.snapshots.offsets {
            // The others only make recovery faster, and are left out on a full disk.
            let mustExist = offset < log.recoveryPoint && log.segments.index(of: offset) != nil
            expectations.append(
                Expectation(name: LogFiles.name(offset, .snapshot), offset: max(offset - 1, 0), mustExist: mustExist) {
                    bytes in
                    bytes.withUnsafeBytes { ProducerSnapshot.decode($0) != nil }
                })
        }
    }

    private mutating func expectTransactions(of log: Log) {
        for segment in log.segments.segments where segment.storedAbortedTransactions > 0 {
            let stored = segment.abortedTransactions.prefix(segment.storedAbortedTransactions)
            expectations.append(
                Expectation(name: LogFiles.name(segment.baseOffset, .transactionIndex), offset: segment.baseOffset) {
                    bytes in
                    bytes.starts(with: AbortedTransaction.encode(stored))
                })
        }
        expectations.append(
            Expectation(name: LogFiles.transactionChecksums, offset: log.firstSegmentOffset, mustExist: false) {
                TransactionChecksums.decode($0) != nil
            })
    }

    func run() -> LogScrub.Outcome {
        var reading = ScrubReading()
        for expectation in expectations {
            do {
                let bytes = try read(expectation.name)
                let isGood = bytes.map(expectation.isValid) ?? !expectation.mustExist
                guard isGood else { return .failure(.badFile(expectation.name, offset: expectation.offset)) }
                reading.bytes += Int64(bytes?.count ?? 0)
            } catch {
                return .failure(ScrubFailure(error))
            }
        }
        return .success(reading)
    }

    /// nil if the file is missing.
    private func read(_ name: String) throws(FileError) -> [UInt8]? {
        do {
            let file = try location.fileSystem.open("\(location.directory)/\(name)", .read)
            return try file.withStoredBytes(at: 0, count: Int(try file.size())) { Array($0) }
        } catch {
            guard error.isMissing else { throw error }
            return nil
        }
    }
}
