import MartletKafkaMessages
import MartletMetrics
import MartletMirroring

/// One shard's mirror metrics.
struct MirrorsReport: Sendable {
    /// The partitions that the shard leads and that are not promoted, by mirror.
    var partitions: [String: [MirroredPartitionStatus]] = [:]
    /// Whether the last round of each mirror has failed. Only shard 0 of the controller has these.
    var isFailing: [String: Bool] = [:]
}

extension [MirrorsReport] {
    /// Writes the metrics of all shards, summed up by mirror.
    func write(to writer: inout ExpositionWriter) {
        var byMirror: [String: [MirroredPartitionStatus]] = [:]
        for report in self { byMirror.merge(report.partitions, uniquingKeysWith: +) }
        let mirrors = byMirror.sorted { $0.key < $1.key }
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
            // The sum wraps, because the offsets that a source reports must not make this broker trap.
            let lag = partitions.compactMap(\.lag).reduce(0, &+)
            writer.sample(lag, [Dimension("mirror", name)])
        }
        writer.begin(
            "martlet_mirror_behind_seconds", .gauge, "How long ago the slowest of them had all that the source had.")
        for (name, partitions) in mirrors {
            let active = partitions.filter { $0.mirroringState != .paused }
            let longestMs = active.map(\.behindMs).max() ?? 0
            writer.sample(Double(Swift.max(longestMs, 0)) / 1_000, [Dimension("mirror", name)])
        }
        writer.begin(
            "martlet_mirror_failing", .gauge,
            "1 while a mirror cannot follow the source's topics, rules, schemas or groups.")
        for (name, isFailing) in flatMap(\.isFailing).sorted(by: { $0.key < $1.key }) {
            writer.sample(isFailing ? 1 : 0, [Dimension("mirror", name)])
        }
    }
}
