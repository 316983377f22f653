import MartletBytes
import MartletMetadata

/// Maps a source partition's offsets to those of a target that has its own, and records how far the source was read.
public struct OffsetTable {
    public static let rangesPerPage = 128
    /// Beyond so many pages, of some hundred bytes each, the oldest are forgotten. A compacted source never moves its start.
    public static let maximumPages = 4_096

    public let sourceName: String
    /// Zero if the cluster has no ids of topics; so is `targetId`.
    public let sourceId: UUID
    public let targetId: UUID
    /// The source offset at which mirroring continues.
    public internal(set) var position: Int64
    /// The leader epoch of the source's record before `position`, or -1. It shows a truncation even after the source has grown again.
    public var leaderEpoch: Int32 = -1
    /// It is nil if the source has never compacted the topic, and in the tables of earlier versions.
    public var tombstoneGuarantee: TombstoneGuarantee?
    /// The target offset after the last mirrored record.
    public internal(set) var targetEnd: Int64
    /// The ranges below this offset of the source were forgotten.
    public internal(set) var knownFrom: Int64 = 0
    var pages: [RangePage] = []
    /// The ranges behind the pages.
    var newest: [OffsetRange] = []
    /// The number of `pages[0]`. Numbers are never used twice, also not by a table that replaces this one.
    var firstPage: Int64 = 0
    /// The numbers of the pages that the journal has.
    var storedPages: Range<Int64> = 0..<0

    /// The table of an empty target.
    ///
    /// - Parameter former: the table of an earlier mirrored topic with the same name, which is to leave the journal.
    public init(
        sourceName: String, sourceId: UUID, targetId: UUID, position: Int64, targetEnd: Int64,
        replacing former: OffsetTable? = nil
    ) {
        self.sourceName = sourceName
        self.sourceId = sourceId
        self.targetId = targetId
        self.position = position
        self.targetEnd = targetEnd
        if let former {
            firstPage = former.storedPages.upperBound
            storedPages = former.storedPages
        }
    }

    /// Adds a mirrored record.
    ///
    /// - Returns: false, and nothing changes, if the offsets do not lie behind those of the record before.
    public mutating func append(source: Int64, target: Int64) -> Bool {
        guard source >= position, target >= targetEnd, max(source, target) < OffsetRange.largestOffset else {
            return false
        }
        position = source + 1
        targetEnd = target + 1
        if let last = newest.last, last.sourceEnd == source, last.targetEnd == target {
            newest[newest.count - 1].count += 1
            return true
        }
        if let last = newest.last, newest.count >= OffsetTable.rangesPerPage {
            pages.append(RangePage(newest, last: last))
            newest = []
            forget(pageCount: pages.count - OffsetTable.maximumPages)
        }
        newest.append(OffsetRange(source: source, target: target, count: 1))
        return true
    }

    /// Notes that the source has nothing more to mirror before this offset.
    public mutating func advance(to offset: Int64) { position = max(position, min(offset, OffsetRange.largestOffset)) }

    /// Forgets the pages of which the source has no record any more.
    public mutating func forget(below sourceStart: Int64) {
        forget(pageCount: firstPageIndex { $0.sourceEnd > sourceStart })
    }

    private mutating func forget(pageCount count: Int) {
        guard count > 0 else { return }
        knownFrom = pages[count - 1].last.sourceEnd
        pages.removeFirst(count)
        firstPage += Int64(count)
    }

    /// The target offset of the first record that a reader at this source offset gets; the target's end if that record
    /// is not mirrored yet. nil if the range was discarded.
    public func translate(_ offset: Int64) -> Int64? {
        guard offset >= knownFrom else { return nil }
        return firstRange { $0.sourceEnd > offset }.map { $0.target + max(offset - $0.source, 0) } ?? targetEnd
    }

    /// The range that has this target offset, or else the next one.
    public func range(fromTarget offset: Int64) -> OffsetRange? { firstRange { $0.targetEnd > offset } }

    private func firstRange(where isReached: (OffsetRange) -> Bool) -> OffsetRange? {
        let index = firstPageIndex(where: isReached)
        return (index < pages.count ? pages[index].ranges : newest).first(where: isReached)
    }

    private func firstPageIndex(where isReached: (OffsetRange) -> Bool) -> Int {
        var low = 0
        var high = pages.count
        while low < high {
            let middle = (low + high) / 2
            if isReached(pages[middle].last) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
