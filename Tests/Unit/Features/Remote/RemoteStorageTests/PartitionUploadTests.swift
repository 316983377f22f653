import MartletBytes
import MartletClocks
import MartletController
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

@Suite struct PartitionUploadTests {
    private func upload(of manifest: Manifest, settings: TieringSettings = TieringSettings()) -> PartitionUpload {
        var previous = Samples.pointer(manifest.offsets ?? 0..<0)
        previous.isTiered = true
        previous.maxTimestamp = 9_000
        let cut = PartitionCut(
            partition: LedPartition(key: Samples.partition, leaderEpoch: 4), offsets: previous.offsets, size: 0,
            cleanedOffset: 0, expiryTime: .distantPast, tiering: settings)
        let upload = PartitionUpload(cut: cut, previous: previous, rewrite: nil, store: Samples.store(), replicas: [1])
        upload.begin(with: manifest)
        return upload
    }

    @Test func turningTieringOffDeletesOnceWhatNoDiskHas() throws {
        let entry = Samples.entry(0..<10)
        let first = upload(of: Manifest(entries: [entry]), settings: TieringSettings(isEnabled: false))
        first.endTiering(remoteEndOffsets: [8, 3])
        let bytes = try #require(first.manifest).encoded(at: .newest)
        let stored = try Manifest.decode(bytes, of: entry.location.object.key).get()

        func pointer(after remoteEndOffsets: [Int64]) -> RemotePointer {
            let next = upload(of: stored, settings: TieringSettings(isEnabled: false))
            next.endTiering(remoteEndOffsets: remoteEndOffsets)
            return next.commit(manifestAt: entry.location).next
        }
        #expect(pointer(after: [8, 10]).offsets == 3..<10)
        #expect(pointer(after: [8, 0]).isTiered)
        #expect(!pointer(after: [0, 3]).isTiered)
    }

    /// A page may have an extent without timestamps that was uploaded at 9,000, and its index does not show that.
    @Test(arguments: [true, false])
    func theLargestTimestampFallsOnlyWithoutPages(hasPage: Bool) {
        var entry = Samples.entry(0..<10, hasPage ? .page : .extent)
        entry.index.retentionTimestamp = 1_000
        let commit = upload(of: Manifest(entries: [entry])).commit(manifestAt: entry.location)
        #expect(commit.next.maxTimestamp == (hasPage ? 9_000 : 1_000))
    }
}
