import MartletBytes
import MartletRuntime
import Testing

@testable import MartletPartitions

@Suite struct AdmissionTests {
    private let megabyte = 1 << 20

    private func time(_ milliseconds: Int64) -> MonotonicTime { MonotonicTime.zero + .milliseconds(milliseconds) }

    private func producer(_ session: UInt64) -> ProducerConnection { ProducerConnection(shard: 0, session: session) }

    @Test func theLimitIsWhatTheDiskStoresInASecond() {
        var backlog = DiskBacklog(now: time(0))
        backlog.add(100 * megabyte)
        backlog.stored(30 * megabyte, now: time(300))
        #expect(backlog.limit == 30 * megabyte && backlog.isFull)
        backlog.stored(50 * megabyte, now: time(2_000))
        #expect(backlog.limit == 40 * megabyte && !backlog.isFull)
        #expect(backlog.expectedTime == .milliseconds(500))
        backlog.stored(20 * megabyte, now: time(600_000))
        #expect(backlog.limit == megabyte && backlog.bytes == 0)
    }

    @Test func bytesCountUntilTheirRunIsDurable() {
        var unsynced = UnsyncedBytes()
        for end: Int64 in [10, 20, 30] { unsynced.add(100, endOffset: end) }
        #expect(unsynced.remove(upTo: 9) == 0)
        #expect(unsynced.remove(upTo: 20) == 100)
        unsynced.add(5, endOffset: 31)
        #expect(unsynced.remove(upTo: 31) == 205)
        #expect(unsynced.isEmpty)
    }

    @Test func aQuietProducerGoesBeforeThoseThatFillTheBacklog() {
        var queue = ProducerQueue()
        for session: UInt64 in 1...3 { _ = queue.add(producer(session), bytes: megabyte) }
        #expect(queue.add(producer(9), bytes: 100) == true)
        #expect(queue.add(producer(9), bytes: 100) == false)
        #expect(queue.admit(room: 0) == [])
        #expect(queue.admit(room: megabyte) == [producer(9), producer(1)])
        #expect(queue.bytes == 2 * megabyte)
        _ = queue.add(producer(1), bytes: megabyte)
        #expect(queue.admit(room: .max) == [producer(2), producer(3), producer(1)])
    }

    @Test func producersGetAShareWhileFollowersKeepTheBacklogFull() {
        var queue = ProducerQueue()
        _ = queue.add(producer(1), bytes: megabyte)
        var admitted = 0
        for _ in 0..<80 {
            queue.stored(megabyte)
            admitted += queue.admit(room: -megabyte).count
            if queue.isEmpty { _ = queue.add(producer(1), bytes: megabyte) }
        }
        #expect(admitted == 10)
    }

    @Test func producersWaitForSlowFollowersButNotForSilentOnes() {
        var window = ReplicationWindow()
        func isFull(replicated: Int64?, at milliseconds: Int64) -> Bool {
            window.add(megabyte)
            return window.update(replicated: replicated, logEndOffset: 100 + milliseconds, now: time(milliseconds))
        }
        #expect(!isFull(replicated: 0, at: 0))
        #expect(!isFull(replicated: 10, at: 1_999))
        #expect(isFull(replicated: 20, at: 2_000))
        #expect(isFull(replicated: 20, at: 6_999))
        #expect(!isFull(replicated: 20, at: 7_000))
        #expect(isFull(replicated: 99, at: 7_001))
        #expect(!isFull(replicated: 100, at: 7_002))
        #expect(!isFull(replicated: nil, at: 10_000))
    }

    @Test func aDiskStallsOnlyWhileNothingEnds() {
        let progress = DiskProgress()
        #expect(progress.stall(probeAge: .seconds(9), at: time(10_000)) == .seconds(9))
        progress.noteSync(storedBytes: 1, duration: .zero, at: time(9_500))
        #expect(progress.stall(probeAge: .seconds(9), at: time(10_000)) == .milliseconds(500))
        progress.noteSaturation(at: time(9_600))
        #expect(progress.stall(probeAge: .seconds(9), at: time(10_000)) == .zero)
        #expect(progress.stall(probeAge: .seconds(19), at: time(20_000)) == .milliseconds(9_500))
    }

    @Test func anOverrunDiskHasTimeForItsWholeBacklog() {
        let progress = DiskProgress()
        progress.noteSaturation(at: time(10_000))
        progress.setOverrun(true)
        #expect(progress.stall(probeAge: .seconds(3), at: time(13_000)) == .zero)
        #expect(progress.stall(probeAge: .seconds(5), at: time(15_000)) == .seconds(2))
        progress.setOverrun(false)
        #expect(progress.stall(probeAge: .seconds(3), at: time(13_000)) == .seconds(2))
    }

    @Test func workThatNeverEndsIsAStallAlthoughProbesDo() {
        let progress = DiskProgress()
        progress.noteOverdueWork(since: time(0))
        #expect(progress.stall(probeAge: .zero, at: time(30_000)) == .zero)
        #expect(progress.stall(probeAge: .zero, at: time(34_000)) == .seconds(4))
        progress.noteEndOfOverdueWork()
        #expect(progress.stall(probeAge: .zero, at: time(34_000)) == .zero)
    }
}
