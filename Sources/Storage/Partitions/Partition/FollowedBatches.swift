import MartletBugInjection
import MartletCollections
import MartletLogStorage

/// The callbacks that wait until what a follower has appended is durable.
final class FollowedBatches {
    private struct Waiter {
        let endOffset: Int64
        let completion: (_ isStored: Bool) -> Void
    }

    private var waiting = Deque<Waiter>()

    func wait(for endOffset: Int64, _ completion: @escaping (_ isStored: Bool) -> Void) {
        waiting.append(Waiter(endOffset: endOffset, completion: completion))
    }

    /// Runs the callbacks whose batches end at or before `offset`.
    func stored(upTo offset: Int64) {
        while !waiting.isEmpty, waiting[0].endOffset <= offset { waiting.popFirst()?.completion(true) }
    }

    func releaseSpareMemory() { if waiting.isEmpty { waiting.removeAll() } }

    func failAll() { while let first = waiting.popFirst() { first.completion(false) } }
}

extension Log {
    /// The end of the records in a follower's log that its leader may count on.
    var followedOffset: Int64 { PlantedBug.followerAheadOfSync.isOn ? writtenOffset : acknowledgeableOffset }
}
