import MartletBytes
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

/// A point is complete only if the bucket has each partition exactly as it was at the cut.
@Suite struct CutComparisonTests {
    private func compare(
        cut: Range<Int64>, epoch: LeaderEpoch = 4, pointer: RemotePointer, _ further: [MetadataRecord] = []
    ) -> CutComparison {
        let report = ReportedCut(partition: LedPartition(key: Samples.partition, leaderEpoch: epoch), offsets: cut)
        return CutComparison([report], with: Samples.image([Samples.record(of: pointer)] + further))
    }

    @Test func thePointerEndsAtTheCut() {
        #expect(compare(cut: 2..<9, pointer: Samples.pointer(2..<9)).isExact)
        #expect(compare(cut: 0..<9, pointer: Samples.pointer(2..<9)).isExact, "an earlier leader has deleted more")
        for offsets: Range<Int64> in [2..<8, 2..<10, 1..<9] {
            let comparison = compare(cut: 2..<9, pointer: Samples.pointer(offsets))
            #expect(comparison.problems == ["the bucket does not yet have all records of orders-0"])
            #expect(comparison.shortfalls.map(\.endOffset) == [9])
        }
    }

    @Test func theReportOfADeposedLeaderDoesNotCount() {
        let comparison = compare(cut: 2..<9, epoch: 3, pointer: Samples.pointer(2..<9))
        #expect(comparison.problems == ["no leader has reported orders-0"])
    }

    @Test func aPendingRecoveryMakesThePointPartial() {
        var pointer = Samples.pointer(2..<9)
        pointer.recovery = PendingRecovery(abortsTransactions: true)
        #expect(!compare(cut: 2..<9, pointer: pointer).isExact)
    }

    @Test func aRestoredTopicThatHadItsPositionsBeforeTheCutLeavesThePointComplete() {
        var pointer = Samples.pointer(2..<9)
        pointer.recovery = PendingRecovery(abortsTransactions: true)
        let pin = RemoteObjectID(store: Samples.storeID, round: 1, random: 1)
        var restore = TopicRestore(sourceName: "orders", point: "", pin: pin, committedProducers: [])
        restore.phase = .downloading
        let image = Samples.image([Samples.record(of: pointer), .remote(.topicRestore(Samples.topicID, restore))])
        #expect(CutComparison([], with: image, downloading: [Samples.topicID]).isExact)
        #expect(!CutComparison([], with: image).isExact)
    }

    @Test func aTopicThatIsDeletedDuringTheRoundMakesThePointPartial() {
        let removal = MetadataRecord.topicRemoval(TopicRemovalRecord(topicId: Samples.topicID))
        #expect(!compare(cut: 2..<9, pointer: Samples.pointer(2..<9), [removal]).isExact)
    }

    @Test func ofATopicWithoutBackupOnlyTheEndIsNoted() {
        let setting = ConfigurationRecord(
            resource: .topic("orders"), key: "martlet.remote.backup.enable", value: "false")
        let comparison = compare(cut: 2..<9, pointer: RemotePointer(), [.configuration(setting)])
        #expect(comparison.isExact)
        #expect(comparison.shortfalls.map(\.endOffset) == [9])
    }
}
