public import MartletBytes

/// The batches of a fetch response, as a follower appends them: whole ones, each with the checksum that its header says.
///
/// The sequence ends in front of an incomplete batch, which a later fetch brings again. It also ends in front of a batch of
/// a newer epoch than the leader's that was asked: a leader that has lost the lead may still be responding while its log is
/// being truncated and filled by its successor.
public struct FetchedBatches {
    private var rest: UnsafeMutableRawBufferPointer
    private let leaderEpoch: LeaderEpoch

    /// - Parameters:
    ///   - bytes: the records field of the response. The batches borrow it.
    ///   - leaderEpoch: the epoch that the fetch named.
    public init(_ bytes: UnsafeMutableRawBufferPointer, leaderEpoch: LeaderEpoch) {
        rest = bytes
        self.leaderEpoch = leaderEpoch
    }

    /// The next batch; nil after the last. After an error the iteration cannot continue.
    ///
    /// - Throws: if a batch is malformed or has a wrong checksum.
    public mutating func next() throws(FetchedBatchError) -> StorableBatch? {
        let header: RecordBatchHeader
        do {
            header = try RecordBatchHeader(UnsafeRawBufferPointer(rest))
        } catch .truncated {
            return nil
        } catch {
            throw .malformed(error)
        }
        guard header.totalSize <= rest.count, LeaderEpoch(header.partitionLeaderEpoch) <= leaderEpoch else {
            return nil
        }
        let batch: StorableBatch
        do {
            batch = try StorableBatch(UnsafeMutableRawBufferPointer(rebasing: rest[..<header.totalSize]))
        } catch {
            throw .malformed(error)
        }
        guard batch.view.isChecksumValid else { throw .wrongChecksum(baseOffset: header.baseOffset) }
        rest = UnsafeMutableRawBufferPointer(rebasing: rest[header.totalSize...])
        return batch
    }
}

/// Why a follower cannot append what its leader has sent.
public enum FetchedBatchError: Error, Equatable, Sendable {
    case malformed(RecordBatchError)
    /// The batch was damaged on the leader's disk or on its way.
    case wrongChecksum(baseOffset: Int64)
}
