import MartletFiles
import MartletRecords

/// Completes or withdraws what an interrupted compaction or a repair has left.
extension LogRecoverer {
    /// Removes replacements whose log file never got its `.swap` name, and completes the others. Returns the files that
    /// are there afterwards.
    mutating func recoverReplacements() throws(ReadFailure) -> LogInventory {
        let inventory = try LogInventory(location)
        if inventory.hasSegmentSwap {
            try disk { () throws(FileError) in try SegmentSwap.complete(in: location, segments: inventory.segments) }
            hasChanged = true
        }
        for base in inventory.withdrawnReplacements {
            try disk { () throws(FileError) in try SegmentReplacement.remove(base, location) }
            events.append(.leftoverRemoved(name: LogFiles.name(base, .log) + LogFiles.cleanedSuffix))
            hasChanged = true
        }
        // After a kill the `.swap` name may not be durable yet, and must be before the replaced segments are removed.
        if !inventory.swaps.isEmpty {
            try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        }
        for base in inventory.swaps {
            try complete(base, inventory)
            events.append(.swapCompleted(baseOffset: base))
            hasChanged = true
        }
        for (base, kind) in inventory.lateIndexes {
            try nameSwapped(base, kind)
            hasChanged = true
        }
        guard hasChanged else { return inventory }
        try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        return try LogInventory(location)
    }

    /// Completes a replacement, whose log file is whole once it has the `.swap` name: removes the segments up to its
    /// end, durably, then gives it its final name.
    private mutating func complete(_ base: Int64, _ inventory: LogInventory) throws(ReadFailure) {
        let file: any File
        let size: Int64
        do {
            file = try location.fileSystem.open(location.path(base, .log, LogFiles.swapSuffix), .read)
            size = try file.size()
        } catch {
            throw .file(error)
        }
        let end = try endOfReplaced(base, file, size, inventory)
        for replaced in inventory.segments where replaced >= base && replaced < max(end, base + 1) {
            try remove(segment: replaced)
        }
        try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        try nameSwapped(base, .log)
        try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        for kind in LogFiles.Kind.indexes { try nameSwapped(base, kind) }
    }

    /// The end of the replaced segments: the end of the replacement's last batch, which is the base offset of the next
    /// segment. If that batch is damaged, nothing is removed by its word.
    private func endOfReplaced(
        _ base: Int64, _ file: any File, _ size: Int64, _ inventory: LogInventory
    ) throws(ReadFailure) -> Int64 {
        var walker = BatchWalker(file, .blocking, from: 0, to: size, expectedOffset: base)
        let begins = Set(inventory.segments)
        var end = base
        do {
            while let header = try walker.next() {
                if begins.contains(header.nextOffset) { end = header.nextOffset }
            }
        } catch .damaged {}
        return end
    }

    private func nameSwapped(_ base: Int64, _ kind: LogFiles.Kind) throws(ReadFailure) {
        do {
            try location.fileSystem.rename(
                location.path(base, kind, LogFiles.swapSuffix), to: location.path(base, kind))
        } catch {
            if !error.isMissing { throw .file(error) }
        }
    }
}
