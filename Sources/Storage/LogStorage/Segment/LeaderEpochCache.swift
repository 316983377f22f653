import MartletBytes
import MartletFiles

/// Which leader epoch began at which offset, lowest first: both rise from entry to entry.
struct LeaderEpochCache: Sendable, Equatable {
    struct Entry: Sendable, Equatable {
        var epoch: LeaderEpoch
        var startOffset: Int64
    }

    private(set) var entries: [Entry] = []

    init() {}

    /// Drops the entries that do not rise, which a damaged file may have.
    init(_ entries: [Entry]) {
        for entry in entries { assign(entry.epoch, startOffset: entry.startOffset) }
    }

    var latest: Entry? { entries.last }

    /// Notes that records from `startOffset` on belong to `epoch`. False if that is known already or cannot be.
    @discardableResult @inline(__always)
    mutating func assign(_ epoch: LeaderEpoch, startOffset: Int64) -> Bool {
        guard epoch >= 0 else { return false }
        if let last = entries.last, epoch <= last.epoch { return false }
        while let last = entries.last, last.startOffset >= startOffset { entries.removeLast() }
        entries.append(Entry(epoch: epoch, startOffset: startOffset))
        return true
    }

    /// Forgets epochs that began at or past `offset`.
    mutating func truncate(from offset: Int64) {
        while let last = entries.last, last.startOffset >= offset { entries.removeLast() }
    }

    /// Forgets epochs that ended at or before `offset`. The epoch of the record at `offset` begins there from now on.
    mutating func truncate(before offset: Int64) {
        guard let holder = entries.lastIndex(where: { $0.startOffset <= offset }) else { return }
        entries.removeFirst(holder)
        entries[0].startOffset = offset
    }

    mutating func revert(toCount count: Int) { entries.removeLast(entries.count - count) }

    /// The largest epoch not above `epoch` and the offset at which it ended; nil for one that is newer than the log.
    func end(of epoch: LeaderEpoch, logEndOffset: Int64) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        guard let last = entries.last, epoch >= 0, epoch <= last.epoch else { return nil }
        if epoch == last.epoch { return (epoch, logEndOffset) }
        guard let next = entries.firstIndex(where: { $0.epoch > epoch }) else { return nil }
        // The epoch is older than the log's first one.
        if next == 0 { return (epoch, entries[0].startOffset) }
        return (entries[next - 1].epoch, entries[next].startOffset)
    }

    /// The epoch in which the record at `offset` was written.
    func epoch(at offset: Int64) -> LeaderEpoch? {
        entries.last { $0.startOffset <= offset }?.epoch
    }

    /// Whether an epoch is missing that was not deleted with the beginning of the log.
    func lacks(_ epoch: LeaderEpoch) -> Bool {
        if let first = entries.first, first.epoch > epoch { return false }
        return !entries.contains { $0.epoch == epoch }
    }

    /// The epochs of two parts of the same log. One that both have begins at the lower offset.
    func merging(_ other: LeaderEpochCache) -> LeaderEpochCache {
        LeaderEpochCache((entries + other.entries).sorted { ($0.epoch, $0.startOffset) < ($1.epoch, $1.startOffset) })
    }

    /// Whether the batch that ends with `offset` can be of this epoch, as far as is known.
    ///
    /// Epochs that were rebuilt from the batches begin after a damaged first batch. That batch cannot have a higher epoch than
    /// the first entry. Otherwise a restart, which forgets the damage, would serve it with its raised epoch.
    func admits(_ epoch: LeaderEpoch, at offset: Int64) -> Bool {
        guard epoch != .unknown, let first = entries.first else { return true }
        guard let known = self.epoch(at: offset) else { return epoch <= first.epoch }
        return epoch == known
    }
}

extension LeaderEpochCache {
    func encode() -> [UInt8] {
        TextCheckpoint.encode(entries.map { "\($0.epoch) \($0.startOffset)" })
    }

    static func decode(_ bytes: [UInt8]) -> LeaderEpochCache? {
        guard let lines = TextCheckpoint.decode(bytes) else { return nil }
        var entries: [Entry] = []
        for line in lines {
            guard line.count == 2, let epoch = Int32(line[0]), let start = Int64(line[1]), epoch >= 0, start >= 0
            else { return nil }
            entries.append(Entry(epoch: LeaderEpoch(epoch), startOffset: start))
        }
        return LeaderEpochCache(entries)
    }
}

/// The leader epochs' file, for those who sync the files of many logs together.
extension LogLocation {
    var leaderEpochsPath: String { "\(directory)/\(LogFiles.leaderEpochCheckpoint)" }

    /// Writes the content for the leader epochs' file. A failure leaves nothing of it behind.
    ///
    /// A power loss may tear a file that is not synced, and recovery takes a torn file for a missing one. So a first file is
    /// written in place, and a replacement usually under a temporary name. That costs an inode, a block and a second sync, for
    /// every log after a change of leaders. A file that can be rebuilt is therefore overwritten when it gets a further epoch.
    ///
    /// - Parameter canBeRebuilt: see `Log.canRebuildLeaderEpochs`.
    /// - Returns: whether `renameLeaderEpochs` has to follow the sync.
    func writeLeaderEpochsWithoutSync(_ bytes: [UInt8], canBeRebuilt: Bool = false) throws(FileError) -> Bool {
        let storedSize = try fileSystem.status(leaderEpochsPath)?.size
        let isFirstFile = storedSize == nil
        let grows = bytes.count > storedSize ?? 0
        let isInPlace = isFirstFile || (canBeRebuilt && grows)
        let path = isInPlace ? leaderEpochsPath : temporaryEpochsPath
        let file = try fileSystem.open(path, isInPlace ? .readWriteCreate : .replace)
        do {
            try file.writeAll(bytes, at: 0)
        } catch {
            try fileSystem.removeIfPresent(path)
            throw error
        }
        return !isInPlace
    }

    /// Gives the temporary file its name, or removes it if that fails.
    func renameLeaderEpochs() throws(FileError) {
        do {
            try fileSystem.rename(temporaryEpochsPath, to: leaderEpochsPath)
        } catch {
            try fileSystem.removeIfPresent(temporaryEpochsPath)
            throw error
        }
    }

    private var temporaryEpochsPath: String { leaderEpochsPath + LogFiles.temporarySuffix }
}

extension Log {
    /// Whether the batches say all that the leader epochs' file says, and are so few that recovery reads them quickly.
    var canRebuildLeaderEpochs: Bool {
        guard segmentCount == 1, localStartOffset == 0, !configuration.isTiered else { return false }
        return segments.active.size <= 1 << 20 && segments.active.damage.isEmpty
    }
}
