import MartletBytes
import MartletRuntime
import Testing

@testable import MartletPartitions

/// When a new topic may have the directory names of a deleted one.
@Suite struct DirectoryNamesTests {
    private let id = TopicPartition(topic: "t", partition: 0)
    private let old = UUID(high: 0, low: 1)
    private let new = UUID(high: 0, low: 2)
    private let newest = UUID(high: 0, low: 3)

    private func claim(_ topicID: UUID) throws -> DirectoryNames.Claim {
        let made = try Rendezvous<Mailbox<ClaimResult>>()
        let handle = try EventLoop.start(name: "claimant") { made.put($0.makeMailbox { _ in }) }
        defer {
            handle.stop()
            handle.join()
        }
        return DirectoryNames.Claim(name: NameClaim(id: id, topicID: topicID), claimant: made.wait())
    }

    @Test func aNameIsFreeWhenTheCheckpointFilesHaveForgottenIt() throws {
        var names = DirectoryNames(holders: [id: old])
        let (second, third) = try (claim(new), claim(newest))
        let isGranted = names.acquire(second)
        #expect(!isGranted, "the deleted topic's directory is there")
        names.release(id, of: old)
        let isFree = names.acquire(third)
        #expect(!isFree, "the checkpoint files still speak of it")
        var granted = names.forgotten().map(\.name.topicID)
        #expect(granted == [new], "first come, first served")
        granted = names.forgotten().map(\.name.topicID)
        #expect(granted.isEmpty, "the other one waits for the topic that has the name now")
        names.release(id, of: new)
        granted = names.forgotten().map(\.name.topicID)
        #expect(granted == [newest])
        #expect(!names.isReleasing)
    }

    @Test func whatIsReleasedWhileItWaitsGetsNoName() throws {
        var names = DirectoryNames(holders: [id: old])
        let second = try claim(new)
        let isGranted = names.acquire(second)
        #expect(!isGranted)
        names.release(id, of: new)
        names.release(id, of: old)
        let granted = names.forgotten()
        #expect(granted.isEmpty)
        let isFree = names.takeNow(NameClaim(id: id, topicID: newest))
        #expect(isFree)
    }
}
