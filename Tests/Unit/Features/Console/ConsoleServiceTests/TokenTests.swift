import MartletBytes
import MartletMetadata
import MartletTestSupport
import MartletTextFormats
import MartletTopicRecords
import Testing

@testable import MartletConsoleService

@Suite struct TokenTests {
    private let signer = TokenSigner(secret: [1])

    @Test func aTokenHasOneKeyOnePurposeAndAnEnd() {
        let token = signer.sign([7], for: .cursor, until: 100)
        #expect(signer.verify(token, for: .cursor, now: 99)?.content == [7])
        #expect(signer.verify(token, for: .cursor, now: 100) == nil)
        #expect(TokenSigner(secret: [2]).verify(token, for: .cursor, now: 0) == nil)
        #expect(signer.verify(token.replacing("cursor.", with: "session."), for: .session, now: 0) == nil)
    }

    @Test func noByteCanBeChangedOrCut() throws {
        let bytes = try #require(Base64.decode(url: signer.sign([7, 8], for: .cursor, until: 100).utf8.dropFirst(7)))
        for place in bytes.indices {
            var changed = bytes
            changed[place] ^= 1
            for forged in [changed[...], bytes[..<place]] {
                #expect(signer.verify("cursor." + Base64.encode(url: forged), for: .cursor, now: -1) == nil)
            }
        }
    }

    @Test func aPositionWithoutAVersionIsStillRead() {
        let partition = TopicPartition(topic: "t", partition: 1)
        var selection = RecordSelection(topic: "t", topicID: .zero, ranges: [partition: 5..<8], unavailable: [])
        selection.leaderEpochs[partition] = 7
        let topicID = [UInt8](repeating: 0, count: 16)
        let withoutVersion: [UInt8] = topicID + [0, 2, 14, 0, 2, 10, 6]
        let withVersion: [UInt8] = [0xF8, 1] + topicID + [0, 2, 10, 6, 14]
        #expect(RecordSelection.decode(withoutVersion, topic: "t") == selection)
        #expect(selection.encoded(at: .newest) == withVersion)
        #expect(selection.encoded(at: .zero) == withoutVersion)
    }

    @Test func theLargestPositionHasItsEpochsAndFitsIntoAHeader() {
        var selection = RecordSelection(topic: "t", topicID: .zero, ranges: [:], unavailable: [])
        for index in 0..<Int32(RecordQuery.maximumPartitions) {
            let partition = TopicPartition(topic: "t", partition: index)
            selection.ranges[partition] = (1 << 61)..<(1 << 62)
            selection.leaderEpochs[partition] = .max
        }
        let bytes = selection.encoded(at: .newest)
        #expect(RecordSelection.decode(bytes, topic: "t") == selection)
        #expect(bytes.count * 4 / 3 < 36 << 10)
    }

    @Test func positionsAreReadBackAndDamagedOnesDoNotTrap() {
        let partitions = (0...1).map { TopicPartition(topic: "t", partition: $0) }
        var selection = RecordSelection(
            topic: "t", topicID: UUID(high: 1, low: 2),
            ranges: [partitions[0]: 5..<Int64.max, partitions[1]: (1 << 62)..<Int64.max - 1],
            unavailable: [2])
        selection.leaderEpochs[partitions[0]] = 7
        #expect(RecordSelection.decode(selection.encoded(at: .newest), topic: "t") == selection)
        var random = TestSettings.generator()
        for _ in 0..<2_000 {
            var bytes = selection.encoded(at: .newest)
            for _ in 0..<2 { bytes[.random(in: 16..<bytes.count, using: &random)] = random.next() }
            #expect(RecordSelection.decode(bytes, topic: "t")?.ranges.values.contains { $0.lowerBound < 0 } != true)
        }
    }
}
