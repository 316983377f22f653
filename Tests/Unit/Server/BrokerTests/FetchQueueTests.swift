import Testing

@testable import MartletBrokerCore

@Suite struct FetchQueueTests {
    private final class Fetch: ParkedFetch {
        let name: String
        var isOfFollower: Bool { name == "follower" }

        init(_ name: String) { self.name = name }

        func arrived(bytes: Int) {}
        func readAgain() {}
    }

    /// Runs a tick in which each fetch reads 60 partitions, and returns who has read.
    private func tick(_ queue: inout FetchQueue) -> [String] {
        var names: [String] = []
        while let fetch = queue.next() as? Fetch {
            names.append(fetch.name)
            queue.countRead(by: fetch, partitions: 60, bytes: 0)
        }
        queue.endTick()
        return names
    }

    @Test func consumersTakeTurnsWhateverFollowersRead() {
        var queue = FetchQueue(partitionsInTick: 100)
        for name in ["a", "follower", "b", "c", "follower"] { queue.add(Fetch(name)) }
        #expect(tick(&queue) == ["follower", "follower", "a", "b"])
        #expect(!queue.hasTime, "a new consumer does not overtake one that waits")
        #expect(tick(&queue) == ["c"])
        #expect(queue.hasTime)
    }

    @Test func aFollowerDoesNotWaitForTheNextTick() {
        var queue = FetchQueue(partitionsInTick: 100)
        queue.countRead(by: Fetch("a"), partitions: 1, bytes: 1 << 20)
        for name in ["b", "follower"] { queue.add(Fetch(name)) }
        #expect(tick(&queue) == ["follower"])
    }
}
