import MartletLogStorage
import MartletReplication
import MartletRuntime

extension PartitionHost {
    /// Keeps the high watermarks of all partitions where they are, also of those that are opened or elected meanwhile.
    /// Batches are still appended and replicated, but none becomes committed until `releaseHighWatermarks`.
    public func freezeHighWatermarks() {
        resources.areHighWatermarksFrozen = true
        topics.forEachHosted { $0.replica.isHighWatermarkFrozen = true }
    }

    /// Lets the high watermarks advance again, and acknowledges what has become committed meanwhile.
    public func releaseHighWatermarks() {
        resources.areHighWatermarksFrozen = false
        topics.forEachHosted { hosted in
            hosted.replica.isHighWatermarkFrozen = false
            guard !hosted.replica.isClosed, !hosted.log.isTruncating else { return }
            let before = hosted.replica.highWatermark
            hosted.replica.advance(into: &resources.outcomes.acknowledgements)
            if hosted.replica.highWatermark > before { resources.outcomes.markMoved(hosted) }
        }
        resources.loop.requestTick()
    }
}
