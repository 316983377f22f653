import MartletBugInjection

/// What the directory's write-ahead log has of one log. It does no I/O.
///
/// A write is *logged* when it is handed to the write-ahead log, *confirmed* when it is durable there, and *released*
/// when a replay would leave it out. It may be released once its segment is synced.
struct WriteAheadState {
    /// From the first to the last offset of the writes that a replay might apply.
    private(set) var unreleased: Range<Int64>?
    /// The newest logged writes that follow each other, if none of them was refused.
    private var run: Range<Int64>?
    /// The end of the confirmed part of `run`.
    private var confirmedEnd: Int64 = 0
    /// Bytes that were logged since the last sync of the segments began.
    private(set) var unsyncedBytes: Int64 = 0
    /// The segments have to be synced up to this offset.
    private(set) var syncTarget: Int64 = 0
    private(set) var isReleaseInFlight = false
    /// Whether the next write has to be synced in its segment, since that sync also makes a change of the partition's
    /// directory durable.
    var needsDirectSync = false

    /// Whether a replay would not touch the log, and no outcome is awaited.
    var isEmpty: Bool { unreleased == nil && !isReleaseInFlight }

    mutating func logged(_ offsets: Range<Int64>, bytes: Int64) {
        precondition(unreleased?.upperBound ?? 0 <= offsets.lowerBound, "offsets are released before they are reused")
        unreleased = (unreleased?.lowerBound ?? offsets.lowerBound)..<offsets.upperBound
        unsyncedBytes += bytes
        if let run, run.upperBound == offsets.lowerBound {
            self.run = run.lowerBound..<offsets.upperBound
        } else {
            run = offsets
            confirmedEnd = offsets.lowerBound
        }
    }

    mutating func confirmed(_ offsets: Range<Int64>) {
        if run?.contains(offsets.lowerBound) == true { confirmedEnd = offsets.upperBound }
    }

    /// The write-ahead log had no space for a write: everything that was logged has to be synced in its segment.
    mutating func refused() {
        run = nil
        requestSync()
    }

    /// The end of the durable records, given that those before `durable` are.
    func confirmedEnd(from durable: Int64) -> Int64 {
        guard let run, run.lowerBound <= durable || PlantedBug.confirmedAcrossGap.isOn else { return durable }
        return max(durable, confirmedEnd)
    }

    /// The same once all logged writes are confirmed.
    func loggedEnd(from durable: Int64) -> Int64 {
        guard let run, run.lowerBound <= durable else { return durable }
        return max(durable, run.upperBound)
    }

    // MARK: Releases

    mutating func requestSync() { syncTarget = unreleased?.upperBound ?? 0 }

    mutating func requestSync(upTo offset: Int64) { syncTarget = offset }

    mutating func syncBegan() { unsyncedBytes = 0 }

    /// Begins to release the writes that end at or before `offset`. False if there are none, or a release is under way.
    mutating func beginRelease(upTo offset: Int64) -> Bool {
        guard !isReleaseInFlight, let unreleased, unreleased.lowerBound < offset else { return false }
        isReleaseInFlight = true
        return true
    }

    mutating func endRelease(upTo offset: Int64, isDurable: Bool) {
        precondition(isReleaseInFlight, "no release is under way")
        isReleaseInFlight = false
        guard isDurable, let range = unreleased else { return }
        unreleased = offset < range.upperBound ? max(offset, range.lowerBound)..<range.upperBound : nil
    }
}
