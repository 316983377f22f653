import MartletFiles
import MartletRecords
import MartletSimulatedDisk

/// The batches that a replica has on the disk of a broker that has stopped.
struct ReplicaLog {
    private var batches: [Int64: Batch] = [:]

    private struct Batch {
        let header: RecordBatchHeader
        let bytes: [UInt8]

        /// Each replica compacts at its own time, and may have only the header of a batch left.
        func agrees(with other: Batch) -> Bool {
            guard header.recordCount == 0 || other.header.recordCount == 0 else { return bytes == other.bytes }
            return header.lastOffset == other.header.lastOffset
                && header.partitionLeaderEpoch == other.header.partitionLeaderEpoch
        }
    }

    init(_ disk: SimulatedFileSystem, _ directory: String) throws {
        for name in try disk.list(directory).sorted() where name.hasSuffix(".log") {
            let file = try disk.open("\(directory)/\(name)", .read)
            var bytes = [UInt8](repeating: 0, count: Int(try file.size()))
            let count = try bytes.withUnsafeMutableBytes { (buffer) throws(FileError) in
                try file.read(into: buffer, at: 0)
            }
            try bytes[..<count].withUnsafeBytes { bytes in
                var views = RecordBatches(bytes)
                while let batch = try views.next() {
                    batches[batch.header.baseOffset] = Batch(header: batch.header, bytes: Array(batch.bytes))
                }
            }
        }
    }

    /// The first offset at which both logs have something, and not the same.
    func difference(from other: ReplicaLog) -> Int64? {
        batches.filter { offset, batch in other.batches[offset]?.agrees(with: batch) == false }.keys.min()
    }
}
