import MartletBytes
import MartletMetrics

extension BrokerReport {
    /// Writes the free space of each log directory, and the damage found in it.
    func writeDirectories(to writer: inout ExpositionWriter) {
        writer.begin("martlet_log_directory_size_bytes", .gauge, "Bytes of the file system that holds a log directory.")
        for (space, dimension) in zip(spaces, dimensions) {
            if let space { writer.sample(space.total, [dimension]) }
        }
        writer.begin("martlet_log_directory_usable_bytes", .gauge, "Free bytes in the file system of a log directory.")
        for (space, dimension) in zip(spaces, dimensions) {
            if let space { writer.sample(space.usable, [dimension]) }
        }
        writeDamage(to: &writer)
    }

    private func writeDamage(to writer: inout ExpositionWriter) {
        var damages = directories.map { _ in DamageCount() }
        for (index, found) in shards.flatMap(\.damage) where damages.indices.contains(index.rawValue) {
            damages[index.rawValue].add(found)
        }
        writer.begin("martlet_log_corrupt_partitions", .gauge, "Partitions with damaged records.")
        for (damage, dimension) in zip(damages, dimensions) { writer.sample(damage.partitions, [dimension]) }
        writer.begin("martlet_log_corrupt_offsets", .gauge, "Offsets whose records are damaged.")
        for (damage, dimension) in zip(damages, dimensions) { writer.sample(damage.offsets, [dimension]) }
    }

    private var dimensions: [Dimension] { directories.map { Dimension("logDirectory", $0) } }
}
