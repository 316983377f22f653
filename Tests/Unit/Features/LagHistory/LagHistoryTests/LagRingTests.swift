import MartletBytes
import Testing

@testable import MartletLagHistory

/// One group and its coordinator's rounds. Each chunk goes through its stored format.
private struct SampledGroup {
    static let interval: Int64 = 300_000

    var ring = LagRing()
    var rounds = LagRing()
    var writeCount = 0

    static func slot(_ number: Int, interval: Int64 = interval) -> LagSlot {
        LagSlot(containing: (1_200_000 + Int64(number)) * interval, interval: interval)
    }

    mutating func sample(_ lag: Int64?, in number: Int, of topic: Name = "orders", completesRound: Bool = true) throws {
        let slot = Self.slot(number)
        if let chunk = ring.chunk(recording: lag, of: [topic], in: slot) {
            ring.store(try decode(chunk.encoded()))
            writeCount += 1
        }
        if completesRound { rounds.store(try decode(rounds.chunk(completingRoundIn: slot).encoded())) }
    }

    func lags(_ numbers: ClosedRange<Int>) -> [Int64?] {
        ring.series(through: Self.slot(numbers.upperBound), rounds: rounds).lags.suffix(numbers.count)
    }
}

private func decode(_ bytes: [UInt8]) throws -> LagChunk {
    try bytes.withUnsafeBytes { buffer in
        var cursor = ByteCursor(buffer)
        return try LagChunk(from: &cursor)
    }
}

@Suite struct LagRingTests {
    @Test func theLastDayIsKept() throws {
        var group = SampledGroup()
        for number in 0...1_000 { try group.sample(Int64(number), in: number) }
        let series = group.ring.series(through: SampledGroup.slot(1_000), rounds: group.rounds)
        #expect(series.lags == (713...1_000).map { Int64($0) })
        #expect(series.startTime == SampledGroup.slot(713).startTime)
    }

    @Test func anUnchangedLagIsWrittenOnceAnHour() throws {
        var group = SampledGroup()
        for number in 0..<288 { try group.sample(7, in: number) }
        #expect(group.writeCount == 24)
        #expect(group.lags(0...287) == Array(repeating: 7, count: 288))
    }

    @Test func whatWasNotMeasuredIsAGap() throws {
        var group = SampledGroup()
        try group.sample(5, in: 0)
        try group.sample(5, in: 2)
        try group.sample(nil, in: 3)
        try group.sample(nil, in: 4)
        try group.sample(0, in: 5)
        try group.sample(0, in: 6, completesRound: false)
        try group.sample(9, in: 7, completesRound: false)
        #expect(group.lags(-1...8) == [nil, 5, nil, 5, nil, nil, 0, nil, 9, nil])
    }

    @Test func aChunkOfAnEarlierDayIsNotShownAsTodays() throws {
        var group = SampledGroup()
        try group.sample(5, in: 0)
        try group.sample(nil, in: 300)
        #expect(group.lags(13...300).allSatisfy { $0 == nil })
    }

    @Test func aJumpOfTheClockCostsAtMostOneChunk() throws {
        var group = SampledGroup()
        for number in 0..<24 { try group.sample(Int64(number), in: number) }
        try group.sample(99, in: 300_000)
        #expect(group.lags(12...23) == (12...23).map { Int64($0) })
        try group.sample(19, in: 20)
        try group.sample(19, in: 21)
        #expect(group.lags(18...23) == [18, 19, 19, 19, nil, nil])
    }

    @Test func aTopicIsNamedAsLongAsItsLagIsInTheRing() throws {
        var group = SampledGroup()
        try group.sample(1, in: 0, of: "old")
        for number in 1..<300 { try group.sample(1, in: number, of: "new") }
        #expect(group.ring.topics.sorted() == ["new", "old"])
        try group.sample(1, in: 300, of: "new")
        #expect(group.ring.topics == ["new"])
    }

    @Test func anotherIntervalBeginsANewHistory() throws {
        var group = SampledGroup()
        try group.sample(1, in: 12, of: "old")
        let slot = SampledGroup.slot(24, interval: 1_000)
        group.ring.store(try #require(group.ring.chunk(recording: 2, of: ["new"], in: slot)))
        #expect(group.ring.series(through: slot, rounds: group.rounds).lags.compactMap(\.self) == [2])
        #expect(group.ring.topics == ["new"])
    }

    @Test func aHugeLagIsClamped() throws {
        var group = SampledGroup()
        try group.sample(.max, in: 0)
        #expect(group.lags(0...0) == [4_294_967_293])
    }

    @Test func theStoredFormatDoesNotChange() throws {
        let slot = LagSlot(containing: 250, interval: 10)
        let chunk = try #require(LagRing().chunk(recording: 200, of: ["t"], in: slot))
        let bytes: [UInt8] = [0, 0, 20, 4, 2, 2, 116, 0, 202, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]
        #expect(try chunk.encoded() == bytes)
        for length in bytes.indices {
            #expect(throws: DecodeError.self) { try decode(Array(bytes.prefix(length))) }
        }
        #expect(throws: DecodeError.invalidNumber) { try decode([0, 0, 20, 3] + bytes.dropFirst(4)) }
    }
}
