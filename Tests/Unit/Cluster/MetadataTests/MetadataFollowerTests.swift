import MartletBytes
import Testing

@testable import MartletMetadata

@Suite struct MetadataFollowerTests {
    private let follower = MetadataFollower()

    private func producerIDs(_ nextId: Int64) -> MetadataRecord {
        .producerIds(ProducerIdsRecord(brokerId: 1, brokerEpoch: 0, nextId: nextId))
    }

    private func id(_ number: UInt64) -> ProposalID { number == 0 ? .none : ProposalID(UUID(high: 1, low: number)) }

    /// The entry `number`, whose predecessor is by default the entry before it.
    private func entry(_ number: UInt64, at offset: Int64, nextId: Int64, behind: UInt64? = nil) -> MetadataEntry {
        MetadataEntry(
            id: id(number), predecessor: id(behind ?? number - 1),
            batch: MetadataBatch(firstOffset: offset, controllerEpoch: 1, time: 0, records: [producerIDs(nextId)]))
    }

    private func part(_ nextId: Int64, at offset: Int64, isFirst: Bool = true, isLast: Bool = true) -> MetadataDelivery
    {
        let position = MetadataPosition(offset: offset, controllerEpoch: 2)
        return .snapshot(
            MetadataSnapshotPart(
                entry: id(9), content: MetadataSnapshot(position: position, records: [producerIDs(nextId)]),
                isFirst: isFirst, isLast: isLast))
    }

    @Test func subscribersAreToldInTheirOrderOncePerDelivery() {
        var lines: [String] = []
        for name in ["a", "b"] {
            follower.subscribe { delta in
                lines.append(
                    "\(name) \(delta.base.position.offset) \(delta.image.position.offset) \(delta.image.nextProducerId)"
                )
            }
        }
        follower.receive(.entries([entry(1, at: 0, nextId: 5), entry(2, at: 1, nextId: 6)]))
        follower.receive(.entries([]))
        follower.receive(.entries([entry(3, at: 2, nextId: 7)]))
        #expect(lines == ["a -1 1 6", "b -1 1 6", "a 1 2 7", "b 1 2 7"])
        #expect(follower.image.nextProducerId == 7 && follower.newestEntry == id(3))
    }

    @Test func anEntryBehindAnotherOneEndsTheFollowing() {
        follower.receive(.entries([entry(1, at: 0, nextId: 5)]))
        let before = follower.image
        follower.receive(.entries([entry(2, at: 1, nextId: 6), entry(4, at: 2, nextId: 7)]))
        #expect(follower.failure == .otherPredecessor(offset: 2))
        follower.receive(.entries([entry(2, at: 1, nextId: 6)]))
        #expect(follower.image == before && follower.newestEntry == id(1))
    }

    @Test func missingRecordsEndTheFollowing() {
        follower.receive(.entries([entry(1, at: 0, nextId: 5), entry(2, at: 3, nextId: 6)]))
        #expect(follower.failure == .replay(MetadataReplayError(offset: 3, reason: .gap(expected: 1))))
        #expect(follower.image == .empty)
    }

    @Test func aSnapshotIsOneChangeHoweverManyPartsItHas() {
        var offsets: [Int64] = []
        follower.subscribe { offsets.append($0.image.position.offset) }
        follower.receive(.entries([entry(1, at: 0, nextId: 5)]))
        follower.receive(part(40, at: 7, isLast: false))
        // The first snapshot is never completed.
        follower.receive(part(48, at: 9, isLast: false))
        follower.receive(part(49, at: 9, isFirst: false, isLast: false))
        #expect(follower.image.nextProducerId == 5)
        follower.receive(part(50, at: 9, isFirst: false))
        #expect(follower.image.nextProducerId == 50)
        follower.receive(.entries([entry(10, at: 10, nextId: 60)]))
        #expect(offsets == [0, 9, 10] && follower.failure == nil)
    }

    @Test(arguments: [true, false]) func aSnapshotWithoutItsStartOrEndIsRefused(hasStart: Bool) {
        if hasStart {
            follower.receive(part(40, at: 0, isLast: false))
            follower.receive(.entries([entry(1, at: 0, nextId: 5)]))
        } else {
            follower.receive(part(40, at: 9, isFirst: false))
        }
        #expect(follower.failure == .incompleteSnapshot && follower.image == .empty)
    }
}
