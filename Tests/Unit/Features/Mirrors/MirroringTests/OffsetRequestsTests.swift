import MartletKafkaMessages
import MartletMirroring
import Testing

struct OffsetRequestsTests {
    /// The number of offsets in each request, for groups with so many offsets. Only the last one may end the round.
    private func sizes(_ groups: [Int]) -> [Int] {
        var requests = OffsetRequests(of: "m", groups: groups.map { "\($0)" })
        var commands: [MirrorCommand] = []
        while let command = requests.next(offsets: { Array(repeating: .init(), count: Int($0) ?? 0) }) {
            commands.append(command)
        }
        for (place, command) in commands.enumerated() {
            #expect(
                MirrorAction(rawValue: command.action)
                    == (place == commands.count - 1 ? .storeOffsets : .storeSomeOffsets))
        }
        return commands.map(\.offsets.count)
    }

    @Test func fewOffsetsAreOneRequest() {
        #expect(sizes([3, 0, 4]) == [7])
        #expect(sizes([0, 0]).isEmpty)
    }

    @Test func manyOffsetsAreDividedBetweenGroups() {
        #expect(sizes([1_000, 1_000, 5_000, 1]) == [2_000, 5_000, 1])
        #expect(sizes(Array(repeating: 1, count: 400)) == [182, 182, 36])
    }

    @Test func theRoundEndsEvenIfItsLastGroupsHaveNoOffsets() { #expect(sizes([2_000, 0]) == [2_000, 0]) }
}
