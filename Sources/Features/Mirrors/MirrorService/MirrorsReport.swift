import KafkaMessages
import MartletMetrics
import Mirroring

/// One shard's mirror metrics.
struct MirrorsReport: Sendable {
    /// The partitions that the shard leads and that are not promoted, by mirror.
    var partitions: [String: [MirroredPartitionStatus]] = [:]
    /// Whether the last round of each mirror has failed. Only shard 0 of the controller has these.
    var isFailing: [String: Bool] = [:]
}

extension [MirrorsReport] {
    func write(to writer: inout ExpositionWriter) {
        let mirrors = reduce(into: [String: [MirroredPartitionStatus]]()) {
            $0.merge($1.partitions, uniquingKeysWith: +)
        }.sorted { $0.key < $1.key }
        writer.begin("martlet_mirror_partitions", .gauge, "Mirrored partitions that this broker leads, by state.")
        for (name, partitions) in mirrors {
            for state in [MirroringState.copying, .paused, .waiting, .halted, .promoting] {
                writer.sample(
                    partitions.count { $0.mirroringState == state },
                    [Dimension("mirror", name), Dimension("state", "\(state)")])
            }
        }
        writer.begin(
            "martlet_mirror_lag_offsets", .gauge, "Offsets of the source that these partitions have not verified.")
        for (name, partitions) in mirrors {
            writer.sample(partitions.compactMap(\.lag).reduce(0, &+), [Dimension("mirror", name)])
        }
        writer.begin(
            "martlet_mirror_behind_seconds", .gauge, "How long ago the slowest of them had all that the source had.")
        for (name, partitions) in mirrors {
            let longest = partitions.filter { $0.mirroringState != .paused }.map(\.behindMs).max() ?? 0
            writer.sample(Double(Swift.max(longest, 0)) / 1_000, [Dimension("mirror", name)])
        }
        writer.begin(
            "martlet_mirror_failing", .gauge,
            "1 while a mirror cannot follow the source's topics, rules, schemas or groups.")
        for (name, isFailing) in flatMap(\.isFailing).sorted(by: { $0.key < $1.key }) {
            writer.sample(isFailing ? 1 : 0, [Dimension("mirror", name)])
        }
    }
}
