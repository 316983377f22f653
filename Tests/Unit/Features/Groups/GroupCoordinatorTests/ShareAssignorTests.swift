import MartletBytes
import Testing

@testable import MartletGroupCoordinator

struct ShareAssignorTests {
    private let topic = UUID(high: 7, low: 7)

    @Test(arguments: [1, 2, 6, 7, 20] as [Int32]) func membersThatComeAndGoAllHaveWork(partitions: Int32) {
        var targets: [Name: PartitionSet] = [:]
        for size in Array(1...25) + (1...24).reversed() {
            let members = (0..<size).map { Name("m\($0)") }.map {
                AssignmentInput.Member(id: $0, topics: [topic], last: targets[$0] ?? [:])
            }
            targets = ShareAssignor.assign(AssignmentInput(members: members, partitionCounts: [topic: partitions]))
            let given = members.map { targets[$0.id]?[topic] ?? [] }
            #expect(!given.contains([]), "\(size) members")
            let readers = Set((0..<partitions).map { partition in given.count { $0.contains(partition) } })
            #expect(readers.count == 1 && readers != [0], "\(size) members")
        }
    }
}
