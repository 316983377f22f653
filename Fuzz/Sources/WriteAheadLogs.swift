import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletRecords

@testable import MartletWriteAheadLog

/// The write-ahead log of a directory with one partition, replayed as at a start.
///
/// An input is frames: a byte of choices, one for the number, one for the first needed frame, two for the length, the entries.
enum WriteAheadLogs {
    private static let salt: UInt64 = 1
    /// A simulated file has no holes, so a write that ends behind this is only read.
    private static let largestSegment = 1 << 20

    static func run(_ input: inout FuzzInput) {
        let directory = SimulatedDirectory("/data/write-ahead-log")
        var files: [[UInt8]] = [[], []]
        while !input.isEmpty, files[0].count + files[1].count < 1 << 18 { addFrame(&input, to: &files) }
        for (number, bytes) in files.enumerated() { directory.write("\(salt)-\(number).wal", bytes) }
        requireSuccess("the disk fails") { try replay(on: directory.fileSystem) }
    }

    private static func addFrame(_ input: inout FuzzInput, to files: inout [[UInt8]]) {
        let (choices, number, firstNeeded, entries) = (input.byte(), input.byte(), input.byte(), input.part())
        let file = choices.bit(0) ? 1 : 0
        let header = FrameHeader(
            salt: salt, number: UInt64(number) << (choices.bit(1) ? 56 : 0), firstNeeded: UInt64(firstNeeded),
            place: FramePlace(file: file, position: files[file].count),
            length: choices.bit(2) ? Int(UInt32.max) : entries.count,
            checksum: choices.bit(3) ? 0 : entries.withUnsafeBytes { CRC32C.of($0) })
        let frame = (choices.bit(4) ? [] : header.encode().all.bytes) + entries
        files[file] += frame + [UInt8](repeating: 0, count: choices.bit(5) ? 0 : -frame.count & 4_095)
    }

    private static func replay(on disk: any FileSystem) throws {
        let found = PartitionDirectory(
            partition: TopicPartition(topic: "t", partition: 0), path: "/data/t-0", topicID: .zero)
        let segment = "\(found.path)/00000000000000000000.log"
        try disk.createDirectory(found.path)
        try disk.open(segment, .replace).writeAll([UInt8](repeating: 1, count: 100), at: 0)
        guard let replay = try WriteAheadReplay(in: "/data", partitions: [found], recoveryPoints: [:], disk) else {
            fatalError("the write-ahead log is not found")
        }
        _ = replay.verification
        let size = try LogFileReader(segment, disk, after: replay).remaining
        guard size <= largestSegment else { return }
        let predicted = try LogVerifier(disk).verify(partition: found.path, after: replay)
        try replay.perform()
        let replayed = try disk.readAll(segment)
        require(
            try LogVerifier(disk).verify(partition: found.path) == predicted,
            "the tools see other bytes than a replay writes")
        try WriteAheadReplay(in: "/data", partitions: [found], recoveryPoints: [:], disk)?.perform()
        require(
            try disk.readAll(segment) == replayed || !replay.damagedFrames.isEmpty,
            "a second replay changes the segment")
        _ = try replay.finish()
        require(try WriteAheadReplay(in: "/data", disk) == nil, "the write-ahead log is left")
    }
}
