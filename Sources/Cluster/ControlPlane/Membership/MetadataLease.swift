import MartletBrokerCore
import MartletEtcdStore
import MartletLogging
import MartletRuntime

/// Tells the shards until when their metadata counts as current. Retention and compaction wait while it does not.
///
/// The shards get a deadline, so that it also passes for them while this thread or the whole process is paused.
final class MetadataLease {
    private static let renewalInterval = Interval.seconds(1)
    private static let duration = Interval.seconds(Int64(OwnLease.seconds))

    private let loop: EventLoop
    private let shards: [ShardContacts]
    /// When this broker last had every change of the metadata; the distant future for a broker that is alone.
    private let metadataCurrentAt: () -> MonotonicTime
    private let log = Logger(label: "cluster")
    private var isValid = true

    init(_ loop: EventLoop, _ shards: [ShardContacts], metadataCurrentAt: @escaping () -> MonotonicTime) {
        self.loop = loop
        self.shards = shards
        self.metadataCurrentAt = metadataCurrentAt
        renew()
        loop.repeat(every: MetadataLease.renewalInterval) { [weak self] in self?.renew() }
    }

    private func renew() {
        let deadline = metadataCurrentAt() + MetadataLease.duration
        for shard in shards { shard.confirmMetadata(deadline) }
        let wasValid = isValid
        isValid = loop.now < deadline
        if wasValid, !isValid {
            log.info("retention and compaction wait: this broker may have missed a change of the settings")
        } else if !wasValid, isValid {
            log.info("retention and compaction go on: this broker has the current settings")
        }
    }
}
