import MartletBytes
import MartletClocks
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

@Suite struct ManifestTests {
    private var manifest = Manifest(entries: [Samples.entry(0..<10), Samples.entry(10..<20), Samples.entry(20..<30)])

    @Test mutating func retentionDropsWholeEntriesAndShortensTheNext() {
        manifest.removeRecords(before: 15)
        #expect(manifest.entries.map(\.offsets) == [15..<20, 20..<30])
        manifest.removeRecords(before: 30)
        #expect(manifest.offsets == nil)
    }

    @Test mutating func aRewriteMayEndInsideEntries() {
        let isReplaced = manifest.replaceRecords(with: [Samples.entry(5..<25, round: 9)])
        #expect(isReplaced)
        #expect(manifest.entries.map(\.offsets) == [0..<5, 5..<25, 25..<30])
        // The epoch of offset 9 says nothing about offset 4.
        #expect(manifest.entries.map(\.lastEpoch) == [.unknown, 3, 3])
    }

    @Test mutating func aRewriteThatWouldLeaveAHoleChangesNothing() {
        let before = manifest
        let isReplaced = manifest.replaceRecords(with: [Samples.entry(31..<40)])
        #expect(!isReplaced)
        #expect(manifest == before)
    }
}

@Suite struct RewritePlanTests {
    private func plan(
        _ manifest: Manifest, fence: Int64 = 0, logSize: Int64 = 1_000, cleanedOffset: Int64 = 0,
        tiering: TieringSettings? = nil
    ) -> RewritePlan? {
        let cut = PartitionCut(
            partition: LedPartition(key: Samples.partition, leaderEpoch: 4), offsets: 0..<1_000, size: logSize,
            cleanedOffset: cleanedOffset, expiryTime: .distantPast, tiering: tiering)
        return RewritePlan(for: manifest, cut: cut, store: Samples.store(fence: fence))
    }

    @Test func packedExtentsAreMergedWhenThereAreMany() {
        let entries = (0..<64).map { Samples.entry($0..<$0 + 1, .packedExtent) }
        #expect(plan(Manifest(entries: entries.dropLast())) == nil)
        #expect(plan(Manifest(entries: entries)) == .merge(entries))
    }

    @Test func anOldPackIsEmptiedTogetherWithTheSmallExtentsBeforeIt() {
        let manifest = Manifest(entries: [
            Samples.entry(0..<10, size: 201), Samples.entry(10..<20), Samples.entry(20..<30, .packedExtent),
        ])
        #expect(plan(manifest, fence: 5) == nil)
        #expect(plan(manifest, fence: 6) == .merge(Array(manifest.entries[1...])))
    }

    @Test func aCompactionIsCopiedSoonIfItHasRemovedMuchAndElseInTime() {
        var manifest = Manifest(entries: [Samples.entry(0..<100, size: 1_000)])
        #expect(plan(manifest, logSize: 499, cleanedOffset: 50) == .fullCopy)
        #expect(plan(manifest, logSize: 500, cleanedOffset: 50) == nil)
        #expect(plan(manifest, fence: 1, logSize: 500, cleanedOffset: 50) == .fullCopy)
        manifest.copiedCleanedOffset = 50
        #expect(plan(manifest, fence: 1, logSize: 1, cleanedOffset: 50) == nil)
    }

    @Test func aRestoredClusterCopiesWhatItHasBorrowed() {
        #expect(plan(Manifest(entries: [Samples.entry(0..<10, store: StoreID(0xB))])) == .fullCopy)
    }

    @Test func aTieredPartitionCopiesBorrowedExtentsFromTheBucket() {
        let borrowed = [
            Samples.entry(10..<20, store: StoreID(0xB)), Samples.entry(20..<30, .packedExtent, store: StoreID(0xB)),
        ]
        let manifest = Manifest(entries: [Samples.entry(0..<10)] + borrowed + [Samples.entry(30..<40)])
        #expect(plan(manifest, fence: 6, cleanedOffset: 5, tiering: TieringSettings()) == .adopt(borrowed))
    }

    @Test func anOldExtentOfATieredPartitionIsLeftToExpire() {
        var packed = Samples.entry(10..<20, .packedExtent)
        packed.index.retentionTimestamp = 501
        let manifest = Manifest(entries: [Samples.entry(0..<10), packed])
        #expect(plan(manifest, fence: 6, tiering: TieringSettings(segmentMs: 1_002)) == .merge(manifest.entries))
        #expect(plan(manifest, fence: 6, tiering: TieringSettings(segmentMs: 1_000)) == .merge([packed]))
    }
}
