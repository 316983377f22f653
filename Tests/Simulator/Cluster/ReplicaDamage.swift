import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletSimulatedDisk

/// One bit that has flipped in the batches of a replica.
struct ReplicaDamage {
    let path: String
    /// The file up to the end of the damage.
    private let content: [UInt8]

    /// Flips the bit; nil if the disk has no records of clients.
    init?(on disk: SimulatedFileSystem, using generator: inout SeededGenerator) throws {
        let paths = try ClusterMember.partitions(on: disk).flatMap { directory in
            try disk.list(directory).filter { $0.hasSuffix(".log") }.map { "\(directory)/\($0)" }
        }
        guard let path = paths.randomElement(using: &generator), var bytes = try disk.readAll(path),
            let position = bytes.indices.randomElement(using: &generator)
        else { return nil }
        bytes[position] ^= 1 << Int.random(in: 0..<8, using: &generator)
        let file = try disk.open(path, .readWrite)
        try file.writeAll([bytes[position]], at: Int64(position))
        try file.sync()
        (self.path, content) = (path, Array(bytes[...position]))
    }

    func isThere(on disk: SimulatedFileSystem) -> Bool { (try? disk.readAll(path))?.starts(with: content) ?? false }
}
