import MartletBytes
import MartletMetadata

/// The present manifest of each partition that this broker leads, which saves a request in each round.
final class ManifestCache {
    private var entries: [TopicIDPartition: (location: ObjectRange, manifest: Manifest)] = [:]

    func manifest(of partition: TopicIDPartition) -> Manifest? { entries[partition]?.manifest }

    func set(_ manifest: Manifest, of partition: TopicIDPartition, at location: ObjectRange?) {
        entries[partition] = location.map { ($0, manifest) }
    }

    /// Forgets the manifests of other partitions, and those that another leader has replaced.
    func keep(only partitions: Set<TopicIDPartition>, asIn remote: RemoteImage) {
        entries = entries.filter { partitions.contains($0.key) && remote[$0.key].manifest == $0.value.location }
    }
}
