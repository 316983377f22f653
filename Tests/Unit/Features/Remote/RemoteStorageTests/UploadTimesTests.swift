import MartletMetadata
import MartletObjectStorage
import Testing

@testable import MartletRemoteStorage

@Suite struct UploadTimesTests {
    /// A store whose listings the test responds to.
    private final class ManualStore: ObjectStore {
        var listings: [(ObjectStoreResult<ObjectPage>) -> Void] = []

        func listPage(
            below prefix: ObjectKey, continuation: String?,
            completion: @escaping (ObjectStoreResult<ObjectPage>) -> Void
        ) {
            listings.append(completion)
        }

        func put(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {}
        func get(_ key: ObjectKey, range: Range<Int>?, completion: @escaping (ObjectStoreResult<[UInt8]>) -> Void) {}
        func delete(_ key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {}
    }

    private let store = ManualStore()
    private let times: UploadTimes
    private let extents = (0..<3).map { (round: Int64) in Samples.entry(round..<round + 1, round: round) }

    init() {
        let environment = ManualEnvironment()
        environment.pass(milliseconds: 90_000)
        times = UploadTimes(of: store, environment: environment)
    }

    private var ages: [Int64?] { extents.map { times.verified($0)?.index.retentionTimestamp } }

    private func respond(with listed: [ManifestEntry], at modified: [Int64?]) throws {
        let objects = zip(listed, modified).map { ListedObject(key: $0.location.object.key, size: 1, lastModified: $1) }
        try #require(store.listings.count == 1)
        let completion = store.listings.removeLast()
        completion(.success(ObjectPage(objects: objects, continuation: nil)))
    }

    @Test func oneListingServesAllExtents() throws {
        for extent in extents { times.prefetch(for: extent) }
        #expect(ages == [nil, nil, nil])
        try respond(with: extents, at: [10_000, 20_000, nil])
        #expect(ages == [11_000, 21_000, 91_000])
        #expect(store.listings.isEmpty)
    }

    @Test func aLostObjectIsAsNewAsTheNextRound() throws {
        times.prefetch(for: extents[1])
        try respond(with: [extents[0], extents[2]], at: [10_000, 30_000])
        #expect(ages == [11_000, 31_000, 31_000])
    }

    @Test func aListingKeepsTheTimesOfOtherLostObjects() throws {
        for lost in extents[..<2] {
            times.prefetch(for: lost)
            try respond(with: [extents[2]], at: [30_000])
        }
        #expect(ages == [31_000, 31_000, 31_000])
    }

    @Test func aFailedListingVerifiesNothingAndIsRepeated() {
        times.prefetch(for: extents[0])
        store.listings.removeLast()(.failure(.accessDenied("no")))
        #expect(ages == [nil, nil, nil])
        times.prefetch(for: extents[0])
        #expect(store.listings.count == 1)
    }
}
