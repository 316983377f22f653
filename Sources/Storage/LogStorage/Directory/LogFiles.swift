import MartletBytes
import MartletFiles

/// The files of a log directory and of one partition's directory, by Kafka's names.
enum LogFiles {
    enum Kind: String, CaseIterable {
        case log
        case offsetIndex = "index"
        case timeIndex = "timeindex"
        case transactionIndex = "txnindex"
        case snapshot

        /// The kinds of a segment's indexes.
        static let indexes: [Kind] = [.offsetIndex, .timeIndex, .transactionIndex]
    }

    static let leaderEpochCheckpoint = "leader-epoch-checkpoint"
    static let partitionMetadata = "partition.metadata"
    static let transactionChecksums = "transaction-index-checksums"
    /// See `CompactedSegments`.
    static let compactedSegments = "compacted-segments"
    /// See `OffsetChecksumFile`.
    static let offsetChecksums = "offset-checksums"
    static let deletedSuffix = ".deleted"
    static let cleanedSuffix = ".cleaned"
    static let swapSuffix = ".swap"
    static let temporarySuffix = ".tmp"
    /// Bytes that recovery cut off, kept for people to look at; named by the first offset that they may have held.
    static let cutSuffix = ".cut"
    /// The marker of a `LogRestart`, named by the offset at which the log is to begin.
    static let restartSuffix = ".restart"
    /// See `StartMarker`.
    static let startSuffix = ".start"
    /// See `DurableMarker`.
    static let durableSuffix = ".durable"
    /// An empty file, named by the offset from which on recovery has to rebuild what is derived from the batches.
    static let rebuildSuffix = ".rebuild"
    /// An empty file that says that a tiered log has lost what it knew of the records in the bucket.
    static let lostSummaryMarker = "summary-lost"
    /// See `SegmentSwap`.
    static let segmentSwap = "repaired-segments"
    /// An empty file that says that gaps between batches are no damage: see `Log.hasGaps`.
    static let gapMarker = "offset-gaps"
    /// An empty file, named by `Log.upgradeOffset`.
    static let upgradeSuffix = ".upgraded"
    static let deletedDirectorySuffix = "-delete"
    /// The directory of a partition that is being copied from another log directory.
    static let futureDirectorySuffix = "-future"

    static func name(_ offset: Int64, _ kind: Kind) -> String { "\(digits(offset)).\(kind.rawValue)" }

    static func path(_ directory: String, _ offset: Int64, _ kind: Kind) -> String {
        "\(directory)/\(name(offset, kind))"
    }

    static func restartPath(_ directory: String, _ offset: Int64) -> String {
        "\(directory)/\(digits(offset))\(restartSuffix)"
    }

    static func rebuildName(_ offset: Int64) -> String { digits(offset) + rebuildSuffix }

    static func durableName(_ offset: Int64) -> String { digits(offset) + durableSuffix }

    /// The offset in the name of a `DurableMarker`.
    static func durableOffset(_ name: String) -> Int64? { offset(in: name, suffix: durableSuffix) }

    /// The offset in the name of a restart's marker.
    static func restartOffset(_ name: String) -> Int64? { offset(in: name, suffix: restartSuffix) }

    /// The offset in the name of a rebuild's marker.
    static func rebuildOffset(_ name: String) -> Int64? { offset(in: name, suffix: rebuildSuffix) }

    /// The offset in the name of an upgrade's marker.
    static func upgradeOffset(_ name: String) -> Int64? { offset(in: name, suffix: upgradeSuffix) }

    private static func offset(in name: String, suffix: String) -> Int64? {
        guard name.hasSuffix(suffix) else { return nil }
        return parse("\(name.dropLast(suffix.count)).\(Kind.log.rawValue)")?.offset
    }

    /// Reads a name that `name(_:_:)` wrote.
    static func parse(_ name: String) -> (offset: Int64, kind: Kind)? {
        var name = name
        return name.withUTF8 { bytes in
            guard bytes.count > digitCount, bytes[digitCount] == UInt8(ascii: "."),
                let kind = Kind(rawValue: String(decoding: bytes[(digitCount + 1)...], as: UTF8.self)),
                let offset = offset(of: bytes[..<digitCount])
            else { return nil }
            return (offset, kind)
        }
    }

    private static func offset(of digits: Swift.Slice<UnsafeBufferPointer<UInt8>>) -> Int64? {
        var offset: Int64 = 0
        for digit in digits {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(digit) else { return nil }
            let (tens, isTooLarge) = offset.multipliedReportingOverflow(by: 10)
            let (sum, overflow) = tens.addingReportingOverflow(Int64(digit - UInt8(ascii: "0")))
            if isTooLarge || overflow { return nil }
            offset = sum
        }
        return offset
    }

    private static let digitCount = 20

    /// 20 digits, so that names sort as their offsets do.
    static func digits(_ offset: Int64) -> String {
        String(unsafeUninitializedCapacity: digitCount) { digits in
            var rest = offset.magnitude
            for index in (0..<digitCount).reversed() {
                digits[index] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            return digitCount
        }
    }
}

extension LogLocation {
    /// The path for a new `.cut` file. It has a number after the offset if an earlier one has that name. Otherwise:
    ///
    /// 1. A follower truncates its log at offset 100. Its `.cut` file is the last copy of these records.
    /// 2. A power loss tears the next batch, and recovery cuts the log at offset 100 again.
    func unusedCutPath(at offset: Int64) throws(FileError) -> String {
        let stem = "\(directory)/\(LogFiles.digits(offset))"
        var path = stem + LogFiles.cutSuffix
        var number = 1
        while try fileSystem.status(path) != nil {
            number += 1
            path = "\(stem).\(number)\(LogFiles.cutSuffix)"
        }
        return path
    }
}
