import MartletBytes
import MartletKafkaClientCore
import MartletNetworking
import Testing

@testable import MartletClient

struct ProgressTests {
    private func progress(handingOut count: Int) -> PartitionProgress {
        var progress = PartitionProgress(
            of: CorePartition(topic: "t", partition: 0), generation: 1, position: .unverified(offset: 0))
        _ = progress.handOut(count: count, nextPosition: .unverified(offset: Int64(count)))
        return progress
    }

    @Test(arguments: 0..<UInt64(50)) func marksInAnyOrderCommitTheirPrefix(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        var progress = progress(handingOut: 40)
        var marked: Set<Int> = []
        while marked.count < 40 {
            let first = Int.random(in: 0..<40, using: &generator)
            let numbers = first..<min(40, first + .random(in: 1...4, using: &generator))
            progress.markProcessed(numbers, nextOffset: Int64(numbers.upperBound))
            marked.formUnion(numbers)
            #expect(progress.offsetToCommit == Int64((0...40).prefix(while: marked.contains).count))
            #expect(Set((0..<40).filter(progress.isProcessed)) == marked)
        }
    }

    @Test func marksOfATruncatedLogDoNotSkipItsNewRecords() {
        var progress = progress(handingOut: 8)
        progress.move(to: .unverified(offset: 5))
        let new = progress.handOut(count: 2, nextPosition: .unverified(offset: 7)).number
        progress.markProcessed(0..<8, nextOffset: 8)
        #expect(progress.offsetToCommit == 5)
        progress.markProcessed(new..<new + 1, nextOffset: 6)
        #expect(progress.offsetToCommit == 6)
    }

    @Test func aStallIsReportedOnceAfterAMinute() {
        var stalls = StalledCommits()
        var progress = progress(handingOut: 2)
        func count(at seconds: Int64) -> Int {
            stalls.update(with: [progress], now: MonotonicTime(nanoseconds: 0) + .seconds(seconds)).count
        }
        #expect([0, 59].map(count) == [0, 0])
        progress.markProcessed(0..<1, nextOffset: 1)
        #expect([60, 119, 120, 500].map(count) == [0, 0, 1, 0])
    }
}
