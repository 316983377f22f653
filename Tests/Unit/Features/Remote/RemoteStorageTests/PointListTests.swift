import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletRemoteStorage

/// The window is 100 ms, and the time is 1,000.
@Suite struct PointListTests {
    private let settings = BackupSettings(url: "s3://bucket", intervalMs: 10, windowMs: 100)

    /// The points of the rounds 1, 2 and so on.
    private func points(times: [Int64], partial: Set<Int64> = []) -> PointList {
        let names = zip(Int64(1)..., times).map { Samples.name(round: $0, time: $1, isComplete: !partial.contains($0)) }
        return PointList(names.reversed())
    }

    private func floor(times: [Int64], partial: Set<Int64> = []) -> Int64 {
        points(times: times, partial: partial).nextFloor(now: 1_000, settings: settings)
    }

    @Test func theFloorIsTheNewestCompletePointBeforeTheWindow() {
        #expect(floor(times: [901, 990]) == 0)
        #expect(floor(times: [800, 900, 901]) == 2)
        #expect(floor(times: [700, 800, 900, 990], partial: [2, 3, 4]) == 1)
    }

    @Test func theFloorNeverFalls() {
        let list = PointList([Samples.name(round: 1, time: 995), Samples.name(round: 3, time: 999, floor: 2)])
        #expect(list.nextFloor(now: 1_000, settings: settings) == 2)
        #expect(list.retained.map(\.round) == [3])
    }

    @Test func aWrongClockNeitherExpiresNorKeepsOtherPoints() {
        #expect(floor(times: [950, 5, 990]) == 0)
        #expect(floor(times: [700, 99_000, 800, 990]) == 3)
    }

    @Test func theFenceIsAQuarterWindowOld() {
        #expect(points(times: [900, 975, 976]).nextFence(now: 1_000, settings: settings) == 2)
        #expect(points(times: [900, 975]).nextFence(now: 1_000, settings: settings) == .max)
    }

    @Test func thePointsOfACloneAreNoticed() {
        let own = points(times: [1, 2, 3])
        var store = Samples.store(round: 3)
        store.roundToken = 3
        #expect(own.foreignPoint(in: store) == nil)
        #expect(own.foreignPoint(in: Samples.store(round: 4)) == nil, "a round may end without a point")
        #expect(own.foreignPoint(in: Samples.store(round: 2))?.round == 3)
        store.roundToken = 77
        #expect(own.foreignPoint(in: store)?.round == 3)
        let twin = PointName(round: 2, time: 2, isComplete: true, floor: 0, token: 77)
        #expect(PointList(own.all + [twin]).foreignPoint(in: Samples.store(round: 4)) == twin)
    }
}
