import MartletBytes
import MartletClocks
import MartletLogModels
import MartletMetadata
import MartletObjectStorage
import Testing

@testable import MartletLogStorage
@testable import MartletRemoteStorage

/// A partition with two replicas and one page. It lists the extents `0..<3` and `3..<6`, in which each record is a block.
@Suite struct ObjectRepairTests {
    private final class Copies: ObjectStore, ReplicaLogs {
        var objects: [ObjectKey: [UInt8]] = [:]
        /// A replica without an entry does not respond.
        var disks: [NodeID: Range<Int64>] = [:]
        var aborted: [AbortedTransaction] = []

        func batches(_ offsets: Range<Int64>) -> [UInt8] {
            offsets.reduce(into: []) { bytes, offset in
                var batch = Batch(valueSize: 600_000).bytes
                // The last byte of the base offset.
                batch[7] = UInt8(offset)
                bytes += batch
            }
        }

        func read(
            _ partition: TopicIDPartition, offsets: Range<Int64>, on broker: NodeID,
            completion: @escaping RemoteCompletion<ReplicaRecords>
        ) {
            guard let found = disks[broker]?.clamped(to: offsets) else { return completion(.failure(.other("away"))) }
            var records = ReplicaRecords()
            records.startOffset = found.lowerBound
            records.batches = batches(found)
            records.aborted = aborted
            completion(.success(records))
        }

        func put(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
            objects[key] = bytes
            completion(.success(()))
        }

        func get(_ key: ObjectKey, range: Range<Int>?, completion: @escaping (ObjectStoreResult<[UInt8]>) -> Void) {
            guard let bytes = objects[key] else { return completion(.failure(.noSuchObject)) }
            completion(.success(Array(bytes[range ?? bytes.indices])))
        }

        func listPage(
            below prefix: ObjectKey, continuation: String?,
            completion: @escaping (ObjectStoreResult<ObjectPage>) -> Void
        ) {}
        func delete(_ key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {}
    }

    private let copies = Copies()
    private let writer: ObjectWriter
    private let upload: PartitionUpload
    private let extents: [ManifestEntry]
    private let page: RemoteObjectID

    init() throws {
        let writer = ObjectWriter(
            bucket: Bucket(copies, environment: ManualEnvironment()), store: Samples.storeID, round: 9)
        func write(_ bytes: [UInt8]) throws -> ObjectRange {
            var location: ObjectRange?
            writer.write(bytes) { location = try? $0.get() }
            return try #require(location)
        }
        self.writer = writer
        extents = try [0..<3, 3..<6].map { [copies] (offsets: Range<Int64>) in
            let content = try #require(try ExtentContent(copies.batches(offsets), wanted: offsets))
            return content.entry(.extent, at: try write(content.payload))
        }
        var manifest = Manifest(entries: extents)
        let location = try write(manifest.encoded(at: .newest))
        page = location.object
        manifest.encodedSummary = LogSummary().encoded
        let cut = PartitionCut(
            partition: LedPartition(key: Samples.partition, leaderEpoch: 4), offsets: 0..<6, size: 0, cleanedOffset: 0,
            expiryTime: .distantPast)
        upload = PartitionUpload(
            cut: cut, previous: Samples.pointer(0..<6), rewrite: nil, store: Samples.store(), replicas: [1, 2])
        upload.begin(with: manifest)
        upload.replaceByPage(extents, at: location)
    }

    private var entries: [ManifestEntry] { upload.manifest?.entries ?? [] }
    private var second: RemoteObjectID { extents[1].location.object }

    private func repair(_ object: RemoteObjectID, disks: [NodeID: Range<Int64>]) -> [String] {
        copies.disks = disks
        upload.damage.record(.suspected, for: object)
        ObjectRepair(of: upload, replicaLogs: copies, writer: writer, deadline: .distantFuture).run { _ in }
        return upload.damage.reports(isCommitted: true).map { "\($0.state) \($0.offsets)" }
    }

    @Test func anIntactObjectStays() {
        #expect(repair(second, disks: [1: 0..<6]) == ["harmless 0..<0"])
        #expect(entries == extents)
    }

    @Test func theReplicasSupplyWhatEachHas() {
        copies.objects[second.key] = nil
        #expect(repair(second, disks: [1: 5..<6, 2: 0..<5]) == ["repaired 3..<6"])
        #expect(entries.map(\.offsets) == [0..<3, 3..<5, 5..<6])
        #expect(entries.first == extents.first)
        #expect(entries[1].index.lastStableOffset == -1, "nothing says which transactions are open at offset 5")
        #expect(upload.damageReports.map(\.state) == [.repairing], "it is not committed")
    }

    @Test func aDiskMayKnowAnAbortWhoseRecordsWereNeverUploaded() {
        copies.objects[second.key] = nil
        copies.aborted = [AbortedTransaction(producerID: 7, firstOffset: 0, lastOffset: 4, lastStableOffset: 5)]
        #expect(repair(second, disks: [1: 0..<6, 2: 0..<6]) == ["repaired 3..<6"])
    }

    @Test func intactBlocksSupplyWhatNoDiskHas() {
        copies.objects[second.key]?[1_500_000] ^= 1
        #expect(repair(second, disks: [1: 5..<6, 2: 6..<6]) == ["repaired 3..<6"])
        #expect(entries.allSatisfy { $0.location.object != second })
    }

    @Test func onlyTheCorruptBlockIsLost() {
        copies.objects[second.key]?[900_000] ^= 1
        #expect(repair(second, disks: [1: 6..<6, 2: 6..<6]) == ["lost 4..<5"])
    }

    @Test func nothingIsLostWhileAReplicaIsAway() {
        copies.objects[second.key] = nil
        #expect(repair(second, disks: [1: 6..<6]) == ["repairing 3..<6"])
    }

    @Test func aPageIsReadFromItsDuplicate() {
        copies.objects[page.key.duplicate] = copies.objects.removeValue(forKey: page.key)
        #expect(repair(page, disks: [:]) == ["repaired 0..<6"])
        #expect(entries == extents)
    }

    @Test func aLostPageStaysForTheOffsetsThatNoDiskHas() {
        let size = upload.manifest?.size
        copies.objects[page.key] = nil
        #expect(repair(page, disks: [1: 2..<6, 2: 2..<6]) == ["lost 0..<2"])
        #expect(entries.map(\.kind) == [.page, .extent])
        #expect(upload.manifest?.size == size)
    }

    @Test func otherBytesDoNotReplaceACompactedExtent() {
        var compacted = extents[1]
        compacted.hasGaps = true
        compacted.location.checksum ^= 1
        upload.replaceEntries(with: [compacted])
        copies.objects[second.key] = nil
        #expect(repair(second, disks: [1: 0..<6, 2: 0..<6]) == ["repairing 3..<6"])
        #expect(upload.needsFullCopy)
    }
}
