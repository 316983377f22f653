import MartletBucketModels
import MartletBytes
import MartletModelSupport
import MartletObjectStorage
import MartletTestSupport
import Testing

@Suite struct ObjectStoreProbeTests {
    /// A model in which probes run to their end, and all late requests arrive.
    private struct World {
        let clock = ModelClock()
        let bucket: BucketModel
        let seed: UInt64

        init(seed: UInt64 = TestSettings.seed) {
            self.seed = seed
            bucket = BucketModel(clock: clock, seed: seed)
        }

        /// Runs several probes at the same time, and returns their outcomes.
        func probe(count: UInt64 = 1, through store: (any ObjectStore)? = nil) -> [ObjectStoreProbe.Outcome] {
            var outcomes: [ObjectStoreProbe.Outcome] = []
            for number in 0..<count {
                ObjectStoreProbe.run(
                    on: store ?? bucket, random: SeededGenerator(seed: ~seed &- number),
                    timer: { [clock] milliseconds, action in clock.schedule(at: clock.now + milliseconds, action) },
                    completion: { outcomes.append($0) })
            }
            clock.advance(by: 600_000)
            #expect(outcomes.count == count, "seed \(seed): each probe ends once")
            return outcomes
        }
    }

    /// A store that breaks one promise of `ObjectStore`.
    private final class DefectiveStore: ObjectStore {
        enum Defect {
            case dropsWrites, storesEmptyObjects, ignoresRanges, hidesFolder, repeatsPages, ignoresDeletions
        }

        let base: BucketModel
        let defect: Defect

        init(_ base: BucketModel, defect: Defect) {
            self.base = base
            self.defect = defect
        }

        func put(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
            if defect == .dropsWrites { return completion(.success(())) }
            base.put(defect == .storesEmptyObjects ? [] : bytes, at: key, completion: completion)
        }

        func get(_ key: ObjectKey, range: Range<Int>?, completion: @escaping (ObjectStoreResult<[UInt8]>) -> Void) {
            base.get(key, range: defect == .ignoresRanges ? range.map { 0..<$0.count } : range, completion: completion)
        }

        func listPage(
            below prefix: ObjectKey, continuation: String?,
            completion: @escaping (ObjectStoreResult<ObjectPage>) -> Void
        ) {
            switch defect {
            case .hidesFolder: completion(.success(ObjectPage(objects: [], continuation: nil)))
            case .repeatsPages: completion(.success(ObjectPage(objects: [], continuation: "again")))
            default: base.listPage(below: prefix, continuation: continuation, completion: completion)
            }
        }

        func delete(_ key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
            if defect == .ignoresDeletions { return completion(.success(())) }
            base.delete(key, completion: completion)
        }
    }

    @Test func aHealthyStorePassesAndKeepsNothing() {
        let world = World()
        for outcome in world.probe(count: 5) {
            #expect(outcome.failure == nil)
            #expect(outcome.leftovers.isEmpty)
        }
        #expect(world.bucket.objects.isEmpty)
    }

    @Test func anUnreliableStoreIsOnlyEverCalledUnavailableAndAllLeftoversAreNamed() {
        var passCount = 0
        var failureCount = 0
        var leftoverCount = 0
        for seed in TestSettings.seed..<TestSettings.seed + 100 {
            let world = World(seed: seed)
            world.bucket.faults.overload = 0.05
            world.bucket.faults.lostResponse = 0.05
            world.bucket.faults.lateArrival = 0.05
            let outcomes = world.probe(count: 3)
            for outcome in outcomes {
                switch outcome.failure?.error {
                case nil: passCount += 1
                case .unavailable: failureCount += 1
                case let error?: Issue.record("seed \(seed): a correct store is blamed: \(error)")
                }
            }
            let named = Set(outcomes.flatMap(\.leftovers))
            #expect(named.isSuperset(of: world.bucket.objects.keys), "seed \(seed)")
            leftoverCount += world.bucket.objects.count
        }
        #expect(passCount > 0 && failureCount > 0 && leftoverCount > 0, "the seeds have not reached every case")
    }

    @Test(arguments: [
        (BucketModel.Operation.list, ObjectStoreProbe.Step.findBucket), (.put, .write), (.get, .read),
        (.delete, .delete),
    ])
    func aMissingPermissionFailsItsStep(operation: BucketModel.Operation, step: ObjectStoreProbe.Step) throws {
        let world = World()
        world.bucket.refusals[operation] = .accessDenied("no")
        let outcome = try #require(world.probe().first)
        #expect(outcome.failure?.step == step)
        #expect(outcome.failure?.error == .accessDenied("no"))
        #expect(outcome.leftovers == Array(world.bucket.objects.keys))
        #expect(outcome.leftovers.count == (operation == .delete ? 1 : 0))
    }

    @Test func aDefectiveStoreFails() throws {
        let expectedSteps: [DefectiveStore.Defect: ObjectStoreProbe.Step] = [
            .dropsWrites: .read, .storesEmptyObjects: .read, .ignoresRanges: .readRange, .hidesFolder: .list,
            .repeatsPages: .list, .ignoresDeletions: .readDeleted,
        ]
        for (defect, step) in expectedSteps {
            let world = World()
            let outcome = try #require(world.probe(through: DefectiveStore(world.bucket, defect: defect)).first)
            #expect(outcome.failure?.step == step, "\(defect)")
            #expect(outcome.leftovers == Array(world.bucket.objects.keys), "\(defect)")
        }
    }
}
