import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import Testing

@testable import MartletAdminCore

struct SharePositionsTests {
    private typealias Group = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup
    private typealias Topic = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseTopic
    private typealias Row = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition

    @Test func aRowWithAnErrorOrWithoutAnOffsetIsUnknown() {
        let rows = [
            Row(partitionIndex: 0, startOffset: 2),
            Row(partitionIndex: 1, errorCode: .notLeaderOrFollower),
            Row(partitionIndex: 2, startOffset: -1),
        ]
        let positions = SharePositions(Group(topics: [Topic(topicName: "jobs", partitions: rows)]))
        let known = positions.progress.keys.map(\.partition)
        let unknown = positions.unknownPartitions.map(\.partition).sorted()
        #expect(known == [0])
        #expect(unknown == [1, 2])
    }
}
