import Files
import Records
import SimulatedDisk

/// The batches that a replica has on the disk of a broker that has stopped.
struct ReplicaLog {
    private var batches: [Int64: [UInt8]] = [:]

    init(_ disk: SimulatedFileSystem, _ directory: String) throws {
        for name in try disk.list(directory).sorted() where name.hasSuffix(".log") {
            let file = try disk.open("\(directory)/\(name)", .read)
            var bytes = [UInt8](repeating: 0, count: Int(try file.size()))
            let count = try bytes.withUnsafeMutableBytes { (buffer) throws(FileError) in
                try file.read(into: buffer, at: 0)
            }
            try bytes[..<count].withUnsafeBytes { bytes in
                var views = RecordBatches(bytes)
                while let batch = try views.next() { batches[batch.header.baseOffset] = Array(batch.bytes) }
            }
        }
    }

    /// The first offset at which both logs have something, and not the same.
    func difference(from other: ReplicaLog) -> Int64? {
        batches.filter { offset, bytes in other.batches[offset].map { $0 != bytes } ?? false }.keys.min()
    }
}
