import MartletBytes

/// The batches staged for one file, and what is needed to revert them.
struct StagedWrite {
    let segment: Int64
    /// The position in the file at which the first batch begins.
    let position: Int64
    /// The state of the log before the first of these batches, and before the roll that began their segment.
    let before: Savepoint
    /// The producers at the beginning of the segment, if it was begun for these batches.
    let snapshot: WaitingSnapshot?
    /// Those of the segment once these batches are written.
    var offsetChecksums: OffsetChecksums
    var pieces: [UnsafeRawBufferPointer] = []
    var byteCount: Int64 = 0
    /// Whether offsets are missing in front of one of the batches.
    var hasGap = false
    var hasDirectRoute = false
    var replacedProducers: [(id: Int64, entry: ProducerEntry?)] = []
    /// Copies of the first `pieces`, one buffer for each, made because they had to outlive their tick.
    var kept: [Buffer] = []

    var end: Int64 { position + byteCount }

    /// The initial capacity of `pieces`.
    private static let usualPieces = 16

    mutating func append(_ batch: UnsafeRawBufferPointer) {
        if pieces.isEmpty { pieces.reserveCapacity(StagedWrite.usualPieces) }
        pieces.append(batch)
        byteCount += Int64(batch.count)
    }
}

/// The state of a log that an append changes, but for the producers' entries.
struct Savepoint {
    var logEndOffset: Int64
    var tail: Segment.Tail
    var transactions: ProducerState.Transactions
    var epochs: LeaderEpochCache
}
