import CMartletLinux
import MartletBytes
import MartletClocks
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRuntime
import MartletTestSupport
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore

@Suite struct FetchSessionCacheTests {
    private func open(_ cache: inout FetchSessionCache, now: MonotonicTime, isPrivileged: Bool = false) -> FetchContext?
    {
        var generator = ProcessRandomNumberGenerator()
        return cache.open(usesTopicIDs: false, isPrivileged: isPrivileged, now: now, using: &generator)
    }

    @Test func theEstimateOfAPartitionIsCloseToItsInterestAndItsEntries() throws {
        var cache = FetchSessionCache(capacity: 1, shard: 0, shardCount: 1)
        let opened = open(&cache, now: .distantFuture)
        let session = try #require(opened)
        let key = FetchKey(topicID: .zero, name: "", partition: 0, isByID: true)
        let interest = FetchInterest(
            FetchTarget(key: key, wanted: FetchPartition(index: 0, fetchOffset: 0, partitionMaxBytes: 0)),
            context: session)
        let interestBytes = withExtendedLifetime(interest) {
            malloc_usable_size(Unmanaged.passUnretained($0).toOpaque())
        }
        // Its key and a reference are in a dictionary. The lists of all, of the dirty and of the subscribers have one more each.
        let entryBytes = MemoryLayout<FetchKey>.stride + 4 * MemoryLayout<FetchInterest>.stride
        // Half of each table may be unused.
        let bytes = interestBytes + 2 * entryBytes
        // The allocator rounds a size up, and may hand out a block of the next size.
        #expect(abs(bytes - FetchTarget.fixedMemoryBytes) < 32)
    }

    @Test func abandonedSessionsDoNotAccumulate() throws {
        var cache = FetchSessionCache(capacity: 1_000, shard: 0, shardCount: 1)
        let used = try #require(open(&cache, now: 0))
        for minute in Int32(1)...100 {
            let now = MonotonicTime(milliseconds: Int64(minute) * 60_000)
            _ = open(&cache, now: now)
            _ = cache.resolve(sessionID: used.id, epoch: minute, usesTopicIDs: false, now: now)
        }
        #expect(used.nextEpoch == 101)
        #expect(cache.count == 12, "the used one, and those of the minutes 90 to 100")
    }

    @Test func aUserLeavesSessionsToOthersAndReplacesItsIdleOnes() {
        var cache = FetchSessionCache(capacity: 8, shard: 0, shardCount: 1)
        var generator = ProcessRandomNumberGenerator()
        func opens(_ name: String, now: MonotonicTime) -> Bool {
            let user = StateOwner(.user(name))
            return cache.open(usesTopicIDs: false, isPrivileged: false, user: user, now: now, using: &generator) != nil
        }
        #expect((0..<8).count { _ in opens("eve", now: 0) } == 6)
        #expect(opens("ann", now: 1))
        #expect(opens("eve", now: 200_000))
    }

    @Test func epochsFollowOneAnother() throws {
        var cache = FetchSessionCache(capacity: 10, shard: 0, shardCount: 1)
        let session = try #require(open(&cache, now: 0))
        for epoch in Int32(1)...3 {
            guard
                case .incremental(let found) = cache.resolve(
                    sessionID: session.id, epoch: epoch, usesTopicIDs: false, now: 1)
            else { return #expect(Bool(false), "epoch \(epoch) was not taken") }
            #expect(found === session)
        }
        guard case .rejected(let error) = cache.resolve(sessionID: session.id, epoch: 3, usesTopicIDs: false, now: 1)
        else { return #expect(Bool(false), "an old epoch was taken") }
        #expect(error == .invalidFetchSessionEpoch)
    }

    @Test func theLastEpochIsFollowedByOne() throws {
        var cache = FetchSessionCache(capacity: 10, shard: 0, shardCount: 1)
        let session = try #require(open(&cache, now: 0))
        session.nextEpoch = Int32.max
        _ = cache.resolve(sessionID: session.id, epoch: Int32.max, usesTopicIDs: false, now: 0)
        #expect(session.nextEpoch == 1)
    }

    @Test func aFullCacheKeepsSessionsInUse() throws {
        var cache = FetchSessionCache(capacity: 2, shard: 0, shardCount: 1)
        #expect(open(&cache, now: 0) != nil)
        #expect(open(&cache, now: 1_000) != nil)
        #expect(open(&cache, now: 60_000) == nil)
        #expect(open(&cache, now: 60_000, isPrivileged: true) != nil)
        #expect(cache.count == 2)
        #expect(open(&cache, now: 121_001) != nil, "a session that was idle for two minutes is replaced")
        #expect(cache.count == 2)
    }

    private func targets(_ count: Int32, name: String) -> [FetchTarget] {
        (0..<count).map { partition in
            FetchTarget(
                key: FetchKey(topicID: .zero, name: Name(name), partition: partition, isByID: false),
                wanted: FetchPartition(index: partition, fetchOffset: 0, partitionMaxBytes: 1))
        }
    }

    /// Partitions that do not exist need memory, too, and a client may name many of them.
    @Test func sessionsAreNoLargerThanTheCache() throws {
        var generator = ProcessRandomNumberGenerator()
        var cache = FetchSessionCache(capacity: 1_000, shard: 0, shardCount: 1)
        let wanted = targets(1_000, name: String(repeating: "n", count: 10_000))
        var opened: [FetchContext] = []
        while let session = cache.open(
            for: wanted, usesTopicIDs: false, isPrivileged: false, now: 0, using: &generator)
        {
            let fits = cache.update(session, targets: wanted, forgotten: [])
            #expect(fits)
            opened.append(session)
        }
        #expect(
            opened.count == FetchSessionCache.maximumMemoryBytes / (1_000 * (10_000 + FetchTarget.fixedMemoryBytes)))
        #expect(cache.memoryBytes <= FetchSessionCache.maximumMemoryBytes)
        let first = try #require(opened.first)
        let fits = cache.update(
            first, targets: targets(1_000, name: String(repeating: "m", count: 10_000)), forgotten: [])
        #expect(!fits)
        #expect(cache.count == opened.count - 1, "a session that grows beyond the limit is removed")
        for session in opened { cache.remove(session.id) }
        #expect(cache.memoryBytes == 0)
    }

    @Test(arguments: [0, 50_000]) func theCacheGrowsWithTheCluster(partitionCount: Int) {
        var generator = ProcessRandomNumberGenerator()
        var cache = FetchSessionCache(capacity: 1_000, shard: 0, shardCount: 1)
        cache.clusterPartitionCount = partitionCount
        let session = cache.open(
            for: targets(100_000, name: ""), usesTopicIDs: false, isPrivileged: true, now: 0, using: &generator)
        #expect((session != nil) == (partitionCount > 0))
    }

    /// A few partitions are searched one by one, many by a table.
    @Test(arguments: [3, 8, 9, 30]) func aSessionKnowsEachOfItsPartitions(count: Int32) throws {
        var cache = FetchSessionCache(capacity: 1, shard: 0, shardCount: 1)
        let session = try #require(open(&cache, now: 0))
        let wanted = targets(count, name: "t")
        session.update(wanted, forgotten: [])
        session.update(wanted, forgotten: [])
        #expect(session.partitions.all.map(\.target.key.partition) == Array(0..<count))
        session.update([], forgotten: wanted.filter { $0.key.partition % 3 == 0 }.map(\.key))
        for target in wanted {
            let found = session.partitions[target.key]?.target.key
            #expect(found == (target.key.partition % 3 == 0 ? nil : target.key))
        }
        session.update([], forgotten: wanted.map(\.key))
        #expect(session.partitions.all.isEmpty)
        #expect(session.memoryBytes == 0)
    }

    @Test func shardsDoNotGiveTheSameIds() {
        for shard in 0..<3 {
            var cache = FetchSessionCache(capacity: 1_000, shard: shard, shardCount: 3)
            for now in 0..<100 {
                #expect(open(&cache, now: MonotonicTime(milliseconds: Int64(now))).map { Int($0.id) % 3 } == shard)
            }
        }
    }
}
