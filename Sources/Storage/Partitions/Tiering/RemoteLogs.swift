import MartletBytes
public import MartletLogStorage
public import MartletMetadata

/// The bucket, as the tiered partitions of one shard read it. All calls and completions are on that shard.
public protocol RemoteLogs: AnyObject {
    /// Looks for the block that has an offset of the tier, and begins its download if necessary. When that has ended, the
    /// consumers of the partition are woken.
    func block(at offset: Int64, of partition: HostedPartition, pointer: RemotePointer) -> RemoteBlockLookup

    /// Downloads the block that has an offset, for a repair. The partition need not be tiered. After an error there are no bytes.
    func downloadBatches(
        at offset: Int64, of partition: HostedPartition, pointer: RemotePointer, completion: @escaping ([UInt8]) -> Void
    )

    /// Downloads the summary of the records before the end of a pointer; nil if that fails.
    func downloadSummary(
        of partition: HostedPartition, at pointer: RemotePointer, completion: @escaping (LogSummary?) -> Void)

    /// Downloads all that a reader of these offsets needs, and compares it with its checksums. Damage is reported for repair.
    func verify(
        _ offsets: Range<Int64>, of partition: HostedPartition, pointer: RemotePointer,
        completion: @escaping (_ isIntact: Bool) -> Void)

    /// Searches the records of a pointer from `start` on.
    func search(
        _ search: TimestampSearch, in pointer: RemotePointer, from start: Int64,
        completion: @escaping (Result<TimestampedOffset?, SearchFailure>) -> Void)
}

/// A search by time could not read the disk or the bucket. That says nothing about the records.
public struct SearchFailure: Error, Sendable {
    public init() {}
}

extension PartitionHost {
    /// Set by the service of a broker that has a bucket, before there are partitions.
    public var remoteLogs: (any RemoteLogs)? {
        get { resources.remoteLogs }
        set { resources.remoteLogs = newValue }
    }

    /// Notes that the broker's copy of the cluster's metadata is durable, with these pointers. Segments below them may then
    /// leave the disk.
    public func metadataWasCopied(with pointers: RemoteImage) {
        guard pointers != resources.copiedPointers else { return }
        resources.copiedPointers = pointers
        updateTiers()
    }

    /// Tells the partitions that are or were tiered about new pointers and settings.
    func updateTiers() {
        guard resources.remoteLogs != nil else { return }
        var tiered: [HostedPartition] = []
        topics.forEachHosted { hosted in
            if hosted.log.configuration.isTiered || resources.image.remote[hosted.key].isTiered {
                tiered.append(hosted)
            }
        }
        for hosted in tiered.sorted(by: { $0.id < $1.id }) { hosted.tiering.applyMetadata() }
    }
}

extension PartitionResources {
    /// The configuration of a partition's log. After tiering is turned off, the log stays tiered as long as its pointer does.
    func logConfiguration(of partition: TopicIDPartition, rules: PartitionRules) -> LogConfiguration {
        var configuration = rules.log
        if !configuration.isTiered, image.remote[partition].isTiered {
            configuration.localRetention = LocalRetention(ms: -1, bytes: -1)
        }
        return configuration
    }
}
