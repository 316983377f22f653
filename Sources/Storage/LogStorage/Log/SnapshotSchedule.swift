import MartletBugInjection

/// The producers at an offset. They are written to a snapshot file once everything below that offset is durable.
struct WaitingSnapshot: Sendable {
    let offset: Int64
    let bytes: [UInt8]
    /// Whether a segment begins at the offset: the snapshot is then kept when earlier segments are deleted, and must be
    /// durable.
    let beginsSegment: Bool
}

/// Which producer snapshots of a log have files, which wait for a sync, and when the next one is due.
struct SnapshotSchedule {
    /// A snapshot is written after so many bytes, which limits what recovery has to read.
    static var interval: Int64 { Threshold.producerSnapshot.isSmall ? 2_048 : 64 << 20 }

    /// The offsets that name snapshot files, lowest first.
    private(set) var offsets: [Int64]
    private var waiting: [WaitingSnapshot]
    private var bytesSinceLast: Int64 = 0

    init(_ recovered: RecoveredLog) {
        waiting = recovered.remainder?.snapshots ?? []
        offsets = recovered.snapshotOffsets
    }

    var isDue: Bool { bytesSinceLast >= SnapshotSchedule.interval }
    var hasWaiting: Bool { !waiting.isEmpty }

    mutating func written(bytes: Int64) { bytesSinceLast += bytes }

    mutating func add(_ snapshot: WaitingSnapshot) {
        waiting.append(snapshot)
        bytesSinceLast = 0
    }

    /// Returns the snapshots that a sync up to `offset` writes, and the offsets of those that it removes. Kept are the
    /// snapshots at the beginning of a segment, and the newest two.
    mutating func beginSync(
        upTo offset: Int64, beginsSegment: (Int64) -> Bool
    ) -> (new: [WaitingSnapshot], obsolete: [Int64]) {
        let new = waiting.filter { $0.offset <= offset }
        waiting.removeAll { $0.offset <= offset }
        for snapshot in new where !offsets.contains(snapshot.offset) { offsets.append(snapshot.offset) }
        if !new.isEmpty { offsets.sort() }
        let obsolete = offsets.dropLast(2).filter { !beginsSegment($0) }
        offsets.removeAll { obsolete.contains($0) }
        return (new, obsolete)
    }

    /// Of the snapshots of a sync, those at the offsets `unwritten` wait for the next one.
    mutating func syncCompleted(_ snapshots: [WaitingSnapshot], unwritten: Set<Int64>) {
        offsets.removeAll { unwritten.contains($0) }
        waiting.insert(contentsOf: snapshots.filter { unwritten.contains($0.offset) }, at: 0)
    }

    /// The segments before the offset `first` are deleted. Returns the snapshot at `first` if it has no file yet, which
    /// the deletion has to write, and the offsets of the snapshots that it removes.
    mutating func segmentsDeleted(before first: Int64) -> (new: WaitingSnapshot?, obsolete: [Int64]) {
        let obsolete = offsets.filter { $0 < first }
        offsets.removeAll { $0 < first }
        let new = waiting.first { $0.offset == first }
        if new != nil, offsets.first != first { offsets.insert(first, at: 0) }
        waiting.removeAll { $0.offset <= first }
        return (new, obsolete)
    }
}
