import MartletBytes
import MartletClocks
import MartletMetadata
import MartletObjectStorage
import MartletRecords
import Testing

@testable import MartletLogStorage
@testable import MartletRemoteStorage

/// Responds at once, so that each operation has ended when its call returns.
private final class ImmediateStore: ObjectStore, RemoteEnvironment {
    var objects: [ObjectKey: [UInt8]] = [:]
    let now = MonotonicTime(nanoseconds: 0)
    let wallTime = WallTime(timestamp: 1)
    let expiryTime = WallTime(timestamp: 1)

    func schedule(after _: Interval, _ action: @escaping () -> Void) { action() }
    func randomNumber() -> UInt64 { UInt64(objects.count) }

    func put(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        objects[key] = bytes
        completion(.success(()))
    }

    func get(_ key: ObjectKey, range: Range<Int>?, completion: @escaping (ObjectStoreResult<[UInt8]>) -> Void) {
        guard let bytes = objects[key] else { return completion(.failure(.noSuchObject)) }
        completion(.success(Array(bytes[range ?? bytes.indices])))
    }

    func listPage(
        below prefix: ObjectKey, continuation _: String?, completion: @escaping (ObjectStoreResult<ObjectPage>) -> Void
    ) {
        let listed = objects.filter { $0.key.isBelow(prefix) }.map { ListedObject(key: $0.key, size: $0.value.count) }
        completion(.success(ObjectPage(objects: listed, continuation: nil)))
    }

    func delete(_ key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        objects[key] = nil
        completion(.success(()))
    }
}

/// In the text of a log, `1` is a record of producer 1, `1+` and `1-` are its commit and abort markers, `L` is a large record
/// without a producer, and `_` is an empty batch. `|` separates the extents.
@Suite struct DamagedBucketTests {
    private let store = ImmediateStore()
    private let bucket: Bucket

    init() { bucket = Bucket(store, environment: store) }

    private func result<Value>(of operation: (@escaping RemoteCompletion<Value>) -> Void) throws -> Value {
        var outcome: Result<Value, RemoteError> = .failure(.other("it has not ended"))
        operation { outcome = $0 }
        return try outcome.get()
    }

    private func batch(_ word: Substring) -> Buffer {
        let producer = Int64(word.prefix(1)) ?? -1
        if word.count == 2 {
            let marker = EndTransactionMarker(word.last == "+" ? .commit : .abort, coordinatorEpoch: 0)
            return marker.batch(producerId: producer, producerEpoch: 0, timestamp: 1)
        }
        var options = BatchBuilder.Options()
        options.producerId = producer
        options.isTransactional = producer >= 0
        var builder = BatchBuilder(options)
        _ = builder.append(timestamp: 1, key: nil, value: [UInt8](repeating: 0, count: word == "L" ? 600_000 : 1))
        return builder.finish()
    }

    private func upload(_ text: String) throws -> [ManifestEntry] {
        let writer = ObjectWriter(bucket: bucket, store: Samples.storeID, round: 1)
        var summary = LogSummary()
        var extents: [ManifestEntry] = []
        for words in text.split(separator: "|") {
            let start = extents.last?.offsets.upperBound ?? 0
            var batches = FillerBatches(at: start, leaderEpoch: 3)
            for word in words.split(separator: " ") { batches.add(marker: batch(word)) }
            var content = try #require(try ExtentContent(batches.bytes, wanted: start..<batches.endOffset))
            content.summarize(into: &summary, now: store.wallTime)
            let location = try result { writer.write(content.payload, completion: $0) }
            extents.append(content.entry(.extent, at: location))
        }
        return extents
    }

    private func salvage(_ extents: [ManifestEntry]) throws -> (text: String, loss: PartitionLoss) {
        let offsets = try #require(Manifest(entries: extents).offsets)
        let reader = SalvageReader(of: Samples.pointer(offsets), in: bucket)
        let bytes = try extents.flatMap { extent in try result { reader.read(extent, completion: $0) }.batches }
        var words: [String] = []
        var end: Int64 = 0
        bytes.withUnsafeBytes { memory in
            var batches = RecordBatches(memory)
            while let batch = try? batches.next(), batch.isChecksumValid, batch.header.baseOffset == end {
                let header = batch.header
                let sign = EndTransactionMarker(controlBatch: batch).map { $0.outcome == .commit ? "+" : "-" } ?? ""
                let word = header.hasProducerId ? "\(header.producerId)\(sign)" : "L"
                words.append(header.recordCount == 0 ? "_" : word)
                end = header.nextOffset
            }
        }
        #expect(end == offsets.upperBound, "the batches leave no gap")
        return (words.joined(separator: " "), reader.loss)
    }

    @Test(arguments: [
        ("1 | 1 1+ | 1 1-", "1 1+ _ 1 1-", [Int64]()),
        ("1 | 1 1- | 1 1+", "1 1- _ 1 1+", [0]),
        ("1 | 1 1 | 1 1+", "1 _ 1 1+", []),
        ("1 2 | 2- 2 | 1+ 2+", "1 2 2- _ 1+ 2+", [1]),
        ("1 2 3 | 3- | 3 3+ 1+", "1 2 3 2- 3 3- 1+", [1, 2]),
    ])
    func aLostExtentBringsNoAbortedRecordBack(log: String, expected: String, aborted: [Int64]) throws {
        let extents = try upload(log)
        store.objects[extents[1].location.object.key] = nil
        let salvaged = try salvage(extents)
        #expect(salvaged.text == expected)
        #expect(salvaged.loss.ranges.map(\.offsets) == [extents[1].offsets])
        #expect(salvaged.loss.abortedTransactions == aborted)
    }

    @Test func anInterruptedDownloadForgetsNoAbort() throws {
        let extents = try upload("1 2 3 | 3- | 3 3+ 1+")
        let writer = ObjectWriter(bucket: bucket, store: Samples.storeID, round: 1)
        var pointer = Samples.pointer(0..<7)
        pointer.manifest =
            try result { writer.write(Manifest(entries: extents).encoded(at: .two), completion: $0) } as ObjectRange
        try result { bucket.write(StoreIdentity(of: Samples.store(), clusterID: "c"), level: .two, completion: $0) }
        store.objects[extents[1].location.object.key] = nil
        var log = RecoveringLogState(commonEnd: 4, offsets: 0..<4, isCompacted: false, isTiered: false)
        log.openTransactions = [
            Log.Producer(id: 3, epoch: 0, lastSequence: 0, lastTimestamp: 1, coordinatorEpoch: 0, transactionStart: 2)
        ]
        let reader = SalvageReader(of: pointer, in: bucket)
        try result { reader.resume(after: log, completion: $0) }
        #expect(reader.lacksMarkers)
        let rest = try result { reader.read(extents[2], completion: $0) }
        #expect(!rest.isIntact, "the next marker has become an abort")
    }

    @Test func nothingHasADuplicateThatAnEarlierVersionMayDelete() throws {
        try result { bucket.write(StoreIdentity(of: Samples.store(), clusterID: "c"), level: .one, completion: $0) }
        #expect(store.objects.count == 1)
    }

    @Test func aFlippedBitCostsOneBlock() throws {
        let extents = try upload("1 2 L L 1- 2+ L")
        store.objects[extents[0].location.object.key]?[900_000] ^= 1
        let salvaged = try salvage(extents)
        #expect(salvaged.text == "1 2 L 1- 2+ _ L")
        #expect(salvaged.loss.ranges.map(\.offsets) == [3..<6])
        #expect(salvaged.loss.abortedTransactions.isEmpty)
    }

    @Test func nothingIsSkippedInAnotherBucket() {
        let reader = SalvageReader(of: Samples.pointer(0..<5), in: bucket)
        #expect(throws: RemoteError.self) { try result(of: reader.listExtents) }
    }

    @Test(arguments: [0, 1], [nil, [], [0, 0, 0, 0], [1, 2, 3, 4, 5]] as [[UInt8]?])
    func eitherOfTwoObjectsIsEnough(damaged: Int, remains: [UInt8]?) throws {
        let identity = StoreIdentity(of: Samples.store(), clusterID: "cluster")
        let key = BucketLayout.identity(of: identity.id)
        try result { bucket.write(identity, level: .two, completion: $0) }
        let intact = store.objects
        store.objects[key.copies(at: .two)[damaged]] = remains
        let listed = try result(of: bucket.listStores)
        #expect(listed == [identity])
        try result { bucket.repairDuplicate(at: key, fallback: nil, level: .two, completion: $0) }
        #expect(store.objects == intact)
        try result { bucket.deleteWithDuplicates([key], completion: $0) }
        #expect(store.objects.isEmpty)
    }
}
