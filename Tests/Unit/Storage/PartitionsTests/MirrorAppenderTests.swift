import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletRecords
import MartletReplication
import MartletRuntime
import Testing

@testable import MartletPartitions

@Suite struct MirrorAppenderTests {
    /// A former leader may have mirrored records that the source has compacted away since. It has to cut them.
    @Test func anEpochThatBeginsWithAGapBeginsAtTheEndOfTheLog() throws {
        let (host, ends) = (try HostThread(), try Rendezvous<[Int64?]>())
        host.call { hosted in
            _ = HostThread.fill(hosted.log, batches: 3)
            _ = hosted.apply(
                ReplicaAssignment(
                    role: .leader, leaderEpoch: 1, partitionEpoch: 1, replicas: [1], inSyncReplicas: [1],
                    addingReplicas: [], eligibleLeaderReplicas: []))
            var bytes = HostThread.batch(of: 1)
            bytes[7] = 9
            let records = hosted.mirrorAppender.keep(bytes.withUnsafeBytes { Buffer(copying: $0) })
            try? hosted.mirrorAppender.append(records) { _, _ in [] }
            ends.put([hosted.log.offset(forLeaderEpoch: 0)?.endOffset, hosted.log.logEndOffset])
        }
        #expect(ends.wait() == [3, 10])
    }
}
