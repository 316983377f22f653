import MartletBrokerCore
import MartletMetadata

/// Sends changes of the metadata to the shards, and knows which of the changes all shards have applied.
final class MetadataPublisher {
    private struct Publication {
        /// How many shards have not applied the change yet.
        var missing: Int
        var waiting: [() -> Void] = []
    }

    var shards: [MetadataSubscriber] = []
    private var hasBegun = false
    private var sent: [UInt64: Publication] = [:]
    /// The number of the newest change; 0 before the first.
    private(set) var newest: UInt64 = 0

    /// Sends the first change, which has everything that happened before.
    func begin(_ changeFromNothing: ClusterDelta) {
        hasBegun = true
        publish(changeFromNothing)
    }

    func publish(_ delta: ClusterDelta) {
        guard hasBegun else { return }
        newest += 1
        sent[newest] = Publication(missing: shards.count)
        let update = MetadataUpdate(delta: delta, number: newest)
        for subscriber in shards { subscriber(update) }
    }

    /// Runs `action` when all shards have applied the newest change. Earlier changes may still be unfinished then.
    func whenNewestIsApplied(_ action: @escaping () -> Void) {
        if sent[newest]?.waiting.append(action) == nil { action() }
    }

    /// Notes that one more shard has applied the change of this number.
    func applied(_ number: UInt64) {
        guard let publication = sent[number] else { return }
        sent[number]?.missing -= 1
        guard publication.missing == 1 else { return }
        sent[number] = nil
        for action in publication.waiting { action() }
    }
}
