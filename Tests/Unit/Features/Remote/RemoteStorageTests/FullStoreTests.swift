import MartletBucketModels
import MartletBytes
import MartletMetadata
import MartletModelSupport
import MartletObjectStorage
import MartletTestSupport
import Testing

@testable import MartletRemoteStorage

/// Garbage collection in round 10, when the last complete point is that of round 2.
@Suite struct FullStoreTests {
    private final class World {
        let clock = ModelClock()
        let store: BucketModel
        let bucket: Bucket
        var points: [PointName] = []

        init(seed: UInt64 = TestSettings.seed) {
            store = BucketModel(clock: clock, seed: seed)
            bucket = Bucket(store, environment: ManualEnvironment())
        }

        /// The rounds of the objects with records or manifests.
        var storedRounds: Set<Int64> { Set(store.objects.keys.compactMap { RemoteObjectID($0.original)?.round }) }

        func finishRequests() { clock.advance(by: 600_000) }

        func lose(_ keys: [ObjectKey]) {
            bucket.delete(keys) { _ in }
            finishRequests()
        }

        /// Stores an extent and its manifest, and returns metadata that refers to these alone.
        @discardableResult
        func upload(round: Int64) -> ClusterImage {
            let extent = Samples.entry(0..<1, round: round)
            let manifest = Manifest(entries: [extent]).encoded(at: .one)
            let pack = RemoteObjectID(store: Samples.storeID, round: round, random: 1)
            store.put([UInt8](repeating: 0, count: Int(extent.size)), at: extent.location.object.key) { _ in }
            bucket.putWithDuplicate(manifest, at: pack.key, level: .two) { _ in }
            finishRequests()
            var pointer = Samples.pointer(extent.offsets)
            pointer.manifest = ObjectRange(object: pack, bytes: manifest.indices, checksum: manifest.checksum)
            return Samples.image(
                [Samples.record(of: pointer)], store: Samples.store(round: round, fence: max(round - 2, 0)))
        }

        @discardableResult
        func writePoint(round: Int64) -> RestorePoint {
            let name = Samples.name(round: round, isComplete: round <= 2)
            let point = RestorePoint(name: name, clusterID: "c", image: upload(round: round), shortfalls: [])
            store.put(point.encoded, at: BucketLayout.point(name, of: Samples.storeID)) { _ in }
            finishRequests()
            points.append(name)
            return point
        }

        func collect(
            isPointWritten: Bool = false, newestKnown: PointName? = nil, pointer: RemotePointer = RemotePointer()
        ) {
            var present = Samples.store(round: 10, fence: 9)
            present.newestPoint = newestKnown?.description ?? ""
            var round = RoundOutcome(
                point: Samples.name(round: 10, isComplete: false, floor: points.isEmpty ? 0 : 2), problems: [],
                earlierPoints: PointList(points), image: Samples.image([Samples.record(of: pointer)], store: present),
                fenceLimit: 10, repaired: [])
            if !isPointWritten { round.writeError = .other("the store is full") }
            GarbageCollection(of: present, after: round, bucket: bucket).run { _ in }
            finishRequests()
        }
    }

    @Test func expiredRecordsAndFailedUploadsAreDeletedWithoutAWrite() {
        let world = World()
        for round: Int64 in [1, 2, 5] { world.writePoint(round: round) }
        for round: Int64 in [4, 8, 9] { world.upload(round: round) }
        world.store.refusals[.put] = .refused("full")
        world.collect(newestKnown: world.points.last)
        #expect(world.storedRounds == [2, 5, 9])
    }

    @Test(arguments: [false, true]) func damageKeepsOnlyTheLastCopyOfTieredRecords(isTiered: Bool) {
        let world = World()
        for round: Int64 in [0, 1] { world.writePoint(round: round) }
        var pointer = world.writePoint(round: 2).image.remote[Samples.partition]
        pointer.isTiered = isTiered
        world.upload(round: 4)
        world.lose([Samples.entry(0..<1, round: 2).location.object.key])
        world.store.refusals[.put] = .refused("full")
        world.collect(pointer: pointer)
        #expect(world.storedRounds == (isTiered ? [1, 2] : [2]))
        let hasOlderPoint = world.store.objects[BucketLayout.point(world.points[1], of: Samples.storeID)] != nil
        #expect(hasOlderPoint == isTiered)
    }

    /// The present fence has passed the pin, but a later collection may scan only the floor, whose fence has not.
    @Test func thePinOfARestoredTopicKeepsTheObjectsOfAnExpiredPoint() {
        let world = World()
        let source = world.writePoint(round: 1)
        world.writePoint(round: 2)
        world.upload(round: 4)
        let key = RemoteObjectID(store: Samples.storeID, round: 3, random: 1).topicPinKey
        world.store.put(source.encoded, at: key) { _ in }
        world.finishRequests()
        world.collect()
        #expect(world.storedRounds == [1, 2])
        #expect(world.store.objects[key] != nil)
    }

    @Test func aLostManifestKeepsOnlyWhatItMayReferTo() throws {
        let world = World()
        for round: Int64 in [1, 4] { world.upload(round: round) }
        let manifest = try #require(world.writePoint(round: 2).image.remote[Samples.partition].manifest)
        world.lose(manifest.object.key.copies(at: .two))
        world.collect()
        #expect(world.storedRounds == [1, 2])
    }

    @Test func aDuplicateAloneIsKeptOrDeletedAsItsObjectWouldBe() throws {
        let world = World()
        let images = [world.upload(round: 1), world.writePoint(round: 2).image]
        let packs = images.compactMap { $0.remote[Samples.partition].manifest?.object.key }
        world.lose(packs)
        world.collect()
        #expect(packs.map { world.store.objects[$0.duplicate] != nil } == [false, true])
    }

    @Test func aStoreThatItsFirstUploadHasFilledIsFreed() {
        let world = World()
        world.upload(round: 1)
        world.collect()
        #expect(world.storedRounds.isEmpty)
    }

    @Test func aListingWithoutTheNewestPointIsNotBelieved() {
        let world = World()
        for round: Int64 in [2, 5] { world.writePoint(round: round) }
        let unlisted = world.points.removeLast()
        world.collect(newestKnown: unlisted)
        #expect(world.storedRounds == [2, 5])
    }

    @Test func partialPointsRaiseTheFenceUpToOneThatMayStillArrive() {
        let world = World()
        for round: Int64 in [1, 2, 3, 4, 9] { world.writePoint(round: round) }
        world.upload(round: 5)
        world.collect(isPointWritten: true)
        #expect(world.storedRounds == [2, 3, 4, 5, 9])
    }

    @Test func aConcurrentRestoreKeepsItsObjectsOrGivesUp() {
        var outcomes: Set<Bool> = []
        for delayMs in stride(from: Int64(0), to: 6_000, by: 30) {
            let world = World(seed: TestSettings.seed &+ UInt64(delayMs))
            let expiring = world.writePoint(round: 1)
            world.writePoint(round: 2)
            var isPinned = false
            world.clock.schedule(at: world.clock.now + delayMs) {
                ClusterRestore(from: Samples.storeID, in: world.bucket).prepare(
                    expiring, for: .standalone(1), retention: RestoredRetention(of: expiring), url: "s3://bucket",
                    writesToBucket: true
                ) { isPinned = (try? $0.get()) != nil }
            }
            world.collect()
            #expect(!isPinned || world.storedRounds == [1, 2], "the restore began after \(delayMs) ms")
            outcomes.insert(isPinned)
        }
        #expect(outcomes == [true, false])
    }
}
