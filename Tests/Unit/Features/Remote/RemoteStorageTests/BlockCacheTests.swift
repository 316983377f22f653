import MartletBytes
import MartletClocks
import MartletLogStorage
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletRemoteStorage

/// A clock that moves only when a test says so.
final class ManualEnvironment: RemoteEnvironment {
    private(set) var nowMs: Int64 = 0
    private var lastNumber: UInt64 = 0
    private var timers: [(timeMs: Int64, action: () -> Void)] = []

    var now: MonotonicTime { MonotonicTime(milliseconds: nowMs) }
    var wallTime: WallTime { WallTime(timestamp: nowMs) }
    var expiryTime: WallTime { wallTime }
    func randomNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }
    func schedule(after wait: Interval, _ action: @escaping () -> Void) {
        timers.append((nowMs + wait.millisecondsRoundedUp, action))
    }

    func pass(milliseconds: Int64) {
        let endMs = nowMs + milliseconds
        while let next = timers.indices.min(by: { timers[$0].timeMs < timers[$1].timeMs }), timers[next].timeMs <= endMs
        {
            let timer = timers.remove(at: next)
            nowMs = timer.timeMs
            timer.action()
        }
        nowMs = endMs
    }
}

/// A log whose blocks have ten offsets and 1 MiB each. A request takes 100 ms.
private final class SlowSource: BlockSource {
    let environment = ManualEnvironment()
    var failure: RemoteError?
    var unknownFrom: Int64?
    /// The bytes of the blocks that have another size, by their first offsets.
    var blockSizes: [Int64: Int64] = [:]
    /// The first offsets of the blocks that were requested.
    private(set) var downloads: [Int64] = []

    func listBlocks(
        of pointer: RemotePointer, from offset: Int64, completion: @escaping RemoteCompletion<[BlockLocation]>
    ) {
        let starts = stride(from: offset / 10 * 10, to: pointer.offsets.upperBound, by: 10).prefix(64)
        let blocks = starts.map { start in
            let range = Samples.entry(0..<1, size: blockSizes[start, default: 1 << 20]).location
            return BlockLocation(offsets: start..<start + 10, range: range, maxTimestamp: 0)
        }
        respond(blocks, completion)
    }

    func download(_ block: BlockLocation, of _: RemotePointer, completion: @escaping RemoteCompletion<RemoteBlock>) {
        downloads.append(block.offsets.lowerBound)
        let aborts = RemoteBlock.Aborts(transactions: [], unknownFrom: unknownFrom)
        respond(RemoteBlock(offsets: block.offsets, batches: Buffer([0]), aborts: aborts), completion)
    }

    private func respond<Value>(_ value: Value, _ completion: @escaping RemoteCompletion<Value>) {
        environment.schedule(after: .milliseconds(100)) { [self] in
            completion(failure.map { .failure($0) } ?? .success(value))
        }
    }
}

@Suite final class BlockCacheTests {
    private enum Outcome { case ready, downloading, unavailable, damaged }

    private let source = SlowSource()
    private var capacity = 64 << 20
    private var pointer = Samples.pointer(0..<10_000)
    private var wakes = 0
    private lazy var cache = BlockCache(capacity: capacity, source: source, environment: source.environment) {
        [unowned self] _, event in
        if case .wake = event { wakes += 1 }
    }

    private func read(_ offset: Int64, partition: Int32 = 0, localStart: Int64 = 10_000) -> Outcome {
        let key = TopicIDPartition(topicID: Samples.topicID, partition: partition)
        switch cache.block(at: offset, of: key, pointer: pointer, localStartOffset: localStart) {
        case .ready(let block):
            #expect(block.offsets.contains(offset))
            return .ready
        case .downloading: return .downloading
        case .unavailable: return .unavailable
        case .damaged: return .damaged
        }
    }

    private func pass(_ milliseconds: Int64) { source.environment.pass(milliseconds: milliseconds) }

    @Test func readersOfOneBlockShareItsDownloadAndAreWoken() {
        #expect([read(13), read(17)] == [.downloading, .downloading])
        pass(200)
        #expect(wakes > 0)
        #expect([read(13, localStart: 20), read(17, localStart: 20)] == [.ready, .ready])
        #expect(source.downloads == [10])
    }

    @Test func aSequentialReaderSoonHasManyDownloadsUnderWay() {
        for offset in stride(from: Int64(0), to: 10_000, by: 10) {
            while read(offset) != .ready { pass(1) }
            #expect(cache.size <= capacity)
        }
        #expect(source.downloads.count == 1_000)
        // One download at a time would take 100 seconds.
        #expect(source.environment.nowMs < 6_000)
        pass(20_000)
        #expect(cache.size == 0)
    }

    @Test func moreReadersThanBlocksOfMemoryAllGoOnWithoutWastedDownloads() {
        capacity = 4 << 20
        var positions = [Int64](repeating: 0, count: 10)
        while positions.contains(where: { $0 < 50 }), source.environment.nowMs < 60_000 {
            for partition in positions.indices where positions[partition] < 50 {
                if read(positions[partition], partition: Int32(partition), localStart: 50) == .ready {
                    positions[partition] += 10
                }
            }
            #expect(cache.size <= capacity)
            pass(10)
        }
        #expect(positions.allSatisfy { $0 == 50 })
        #expect(source.downloads.count == 50)
    }

    @Test func aReaderOfScatteredOffsetsDoesNotStarveOtherPartitions() {
        capacity = 4 << 20
        for _ in 0..<5 {
            for offset in stride(from: Int64(0), to: 10_000, by: 1_000) { _ = read(offset) }
            pass(200)
        }
        #expect(read(0, partition: 1) == .downloading)
        pass(200)
        #expect(read(0, partition: 1) == .ready)
    }

    @Test func aReaderThatPagesBackwardsDoesNotWaitForWhatWasDownloadedAheadOfIt() {
        capacity = 8 << 20
        for page in stride(from: Int64(9_000), to: 0, by: -200) {
            for offset in [page, page + 10, page + 20] {
                let startMs = source.environment.nowMs
                while read(offset) != .ready { pass(10) }
                #expect(source.environment.nowMs - startMs < 2_000)
            }
        }
    }

    @Test func aLargeBlockAheadOfAReaderThatHasEndedMakesRoomForTheNextReader() {
        capacity = 8 << 20
        source.blockSizes[10] = Int64(capacity)
        while read(0) != .ready { pass(10) }
        pass(200)
        #expect(cache.size > capacity)
        #expect(read(5_000) == .downloading)
        pass(200)
        #expect(read(5_000) == .ready)
    }

    @Test func aSlowReaderDownloadsEachBlockOnce() {
        for offset in stride(from: Int64(0), to: 1_000, by: 10) {
            while read(offset, localStart: 1_000) != .ready { pass(10) }
            pass(3_000)
        }
        #expect(source.downloads.count == 100)
    }

    @Test func anOutageIsWaitedForThenReportedAndFinallyEnds() {
        source.failure = .other("away")
        for _ in 0..<60 {
            #expect(read(0) == .downloading)
            pass(500)
        }
        #expect(read(0) == .unavailable)
        source.failure = nil
        for _ in 0..<4 where read(0) != .ready { pass(500) }
        #expect(read(0) == .ready)
    }

    @Test func damageCountsOnlyForTheNewestPointer() {
        source.failure = .damaged(pointer.manifest!.object.key, reason: "is missing")
        #expect(read(0) == .downloading)
        pass(100)
        #expect(read(0) == .damaged)
        pointer.manifest?.object.round += 1
        #expect(read(0) == .downloading)
    }

    @Test func aBlockIsDownloadedAgainWhenMarkersMayHaveLeftTheDisk() {
        source.unknownFrom = 10
        _ = read(0, localStart: 10)
        pass(200)
        #expect(read(0, localStart: 10) == .ready)
        #expect(read(0, localStart: 11) == .downloading)
    }
}

@Suite struct RateLimitTests {
    @Test func transfersAreSpreadOverTimeUntilTheLimitIsLifted() {
        let environment = ManualEnvironment()
        let limit = RateLimit(environment: environment)
        limit.bytesPerSecond = 1_000
        var times: [Int64] = []
        for bytes in [500, 2_000, 1_000_000, 1] { limit.admit(bytes: bytes) { times.append(environment.nowMs) } }
        environment.pass(milliseconds: 10_000)
        #expect(times == [0, 500, 2_500])
        limit.bytesPerSecond = .max
        environment.pass(milliseconds: 1_000)
        #expect(times.count == 4)
    }
}
