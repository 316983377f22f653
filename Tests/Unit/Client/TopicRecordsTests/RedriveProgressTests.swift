import MartletBytes
import MartletKafkaClientCore
import MartletTestSupport
import Testing

@testable import MartletTopicRecords

/// A partition of a dead-letter topic, with the progress that is stored for it.
private struct Letters {
    var records: [(stamp: RedriveProgress.Stamp, isLetter: Bool)] = []
    var stored: GroupOffset?
    var topicID = UUID(high: 1, low: 1)

    var log: Range<Int64> { (records.first?.stamp.offset ?? 0)..<(records.last?.stamp.offset ?? -1) + 1 }

    mutating func append(_ count: Int, epoch: Int32 = 1, time: Int64 = 100, isLetter: (Int64) -> Bool = { _ in true }) {
        for offset in log.upperBound..<log.upperBound + Int64(count) {
            records.append((.init(offset: offset, leaderEpoch: epoch, timestamp: time), isLetter(offset)))
        }
    }

    func scan(_ offsets: Range<Int64> = 0..<Int64.max) -> (progress: RedriveProgress, unsent: [Int64]) {
        var progress = RedriveProgress(stored: stored, log: log, topicID: topicID)
        var unsent: [Int64] = []
        for (stamp, isLetter) in records where offsets.contains(stamp.offset) {
            let wasSent = progress.observe(stamp, isLetter: isLetter)
            if isLetter, !wasSent { unsent.append(stamp.offset) }
        }
        return (progress, unsent)
    }

    /// Takes one step, and returns the offsets that it sends.
    @discardableResult
    mutating func send(in offsets: Range<Int64> = 0..<Int64.max, where isChosen: (Int64) -> Bool = { _ in true })
        -> [Int64]
    {
        let (progress, unsent) = scan(offsets)
        let sent = unsent.filter(isChosen)
        stored = progress.committed(afterSending: Set(sent))
        return sent
    }
}

struct RedriveProgressTests {
    @Test func anyNumberOfFiltersSendsEachLetterOnce() {
        var generator = TestSettings.generator()
        var letters = Letters()
        letters.append(200)
        for offset in letters.log.shuffled(using: &generator) {
            let sent = letters.send { $0 == offset }
            #expect(sent == [offset])
        }
        #expect(letters.scan().unsent == [])
        #expect(letters.stored?.offset == 200)
    }

    @Test(arguments: [(Int32(2), Int64(100)), (0, 100), (1, 101)], [0, 5])
    func lettersThatGetUsedOffsetsAreUnsent(later: (epoch: Int32, time: Int64), kept: Int) {
        var letters = Letters()
        letters.append(10)
        letters.send()
        letters.records.removeLast(10 - kept)
        letters.append(12, epoch: later.epoch, time: later.time)
        letters.send { $0 == 7 }
        #expect(letters.scan().unsent == letters.log.dropFirst(kept).filter { $0 != 7 })
    }

    @Test func aTruncationBehindARunIsFoundByTheNext() {
        var letters = Letters()
        letters.append(10)
        letters.send()
        letters.records.removeLast(5)
        letters.append(10, time: 200)
        letters.send(in: 10..<15)
        #expect(letters.scan().unsent.starts(with: 5..<10))
    }

    @Test func theLettersOfOtherGroupsTakeNoSpace() throws {
        var letters = Letters()
        letters.append(2_000) { $0 % 2 == 1 }
        letters.send { $0 > 1_000 }
        let stored = try #require(letters.stored)
        #expect(stored.offset == 1 && stored.metadata.count < 80)
    }

    @Test(arguments: [(Int64(100), [Int64(2)]), (Int64(101), [Int64(0), 1, 2])])
    func inAnotherTopicOnlyTheTimesTellTheLetters(time: Int64, unsent: [Int64]) {
        var source = Letters()
        source.append(3, epoch: 2, time: 100)
        source.send { $0 < 2 }
        var other = Letters(stored: source.stored, topicID: UUID(high: 2, low: 2))
        other.append(3, epoch: 0, time: time)
        #expect(other.scan().unsent == unsent)
    }

    @Test(arguments: ["[]", #"[{"key":"a","end":"9"}]"#, "2;3;9,1,0,0,0,0;", "2;3;;AAAAAAAAAAAAAAAA", "2;3;;?"])
    func progressOfAnotherFormatSkipsNothing(metadata: String) {
        var letters = Letters(stored: GroupOffset(.unverified(offset: 3), metadata: metadata))
        letters.append(5)
        #expect(letters.scan().progress.isUntrusted)
        #expect(letters.scan().unsent == [0, 1, 2, 3, 4])
    }

    @Test func anOperatorsOffsetCountsUnlessItIsBeyondTheLog() {
        var letters = Letters(stored: GroupOffset(.unverified(offset: 3)))
        letters.append(2)
        #expect(letters.scan().unsent == [0, 1])
        letters.append(3)
        letters.send(in: 0..<1)
        #expect(letters.scan().unsent == [3, 4])
    }

    @Test func aReservationHasTheSizeOfTheOutcomeAndNamesNothing() {
        var letters = Letters()
        letters.append(100)
        let (progress, unsent) = letters.scan()
        let planned = Set(unsent.filter { $0 % 2 == 0 })
        letters.stored = progress.committed(beforeSending: planned)
        #expect(letters.stored?.metadata.count == progress.committed(afterSending: planned).metadata.count)
        #expect(letters.scan().unsent == unsent)
        #expect(!letters.scan().progress.isUntrusted)
    }

    @Test func aFullProgressRefusesNewGapsButClosesOldOnes() {
        var letters = Letters()
        for index in Int64(0)..<3_000 {
            letters.records.append((.init(offset: index << 40, leaderEpoch: 1, timestamp: 100), true))
        }
        let everySecond = Set(letters.scan().unsent.filter { ($0 >> 40) % 2 == 0 })
        #expect(letters.scan().progress.committed(beforeSending: everySecond) == nil)
        letters.send(where: everySecond.contains)
        #expect(letters.scan().progress.committed(beforeSending: [1 << 40]) != nil)
    }

    @Test func followsAModelThroughRetentionAndTruncations() {
        var generator = TestSettings.generator()
        var letters = Letters()
        var sent: Set<Int64> = []
        for time in Int64(0)..<300 {
            if generator.chance(0.1), letters.records.count > 20 {
                letters.records.removeFirst(.random(in: 0...9, using: &generator))
                letters.records.removeLast(.random(in: 0...9, using: &generator))
                sent = sent.filter(letters.log.contains)
            }
            letters.append(.random(in: 1...3, using: &generator), time: time) { _ in generator.chance(0.7) }
            let middle = Int64.random(in: letters.log, using: &generator)
            for step in [0..<middle, middle..<Int64.max].prefix(generator.chance(0.8) ? 2 : 1) {
                sent.formUnion(letters.send(in: step) { _ in generator.chance(0.1) })
            }
            let expected = letters.records.filter(\.isLetter).map(\.stamp.offset).filter { !sent.contains($0) }
            #expect(letters.scan().unsent == expected)
        }
    }
}
