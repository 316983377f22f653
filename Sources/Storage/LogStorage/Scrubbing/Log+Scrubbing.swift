import MartletBytes
import MartletFiles
import MartletRecords

/// A range of a log's offsets, and the bytes that their batches take.
public struct LogSlice: Sendable, Equatable {
    public var offsets: Range<Int64>
    public var bytes: Int64

    public init(offsets: Range<Int64>, bytes: Int64) {
        self.offsets = offsets
        self.bytes = bytes
    }
}

/// What to compare with the disk.
public enum ScrubTarget: Sendable {
    /// Batches and their index entries. The read stops at the end of a segment, and after twice the slice's bytes.
    case batches(LogSlice, digestOffsets: Range<Int64>)
    /// The leader epochs, the producer snapshots and the transaction indexes.
    case derivedFiles
}

/// Why a part of a log could not be checked.
public enum ScrubFailure: Error, Sendable, Equatable {
    /// The log's files are being changed. A later attempt can succeed.
    case busy
    /// The file with this name is missing, or is not what the log has written. Recovery has to begin at the offset.
    case badFile(String, offset: Int64)
    /// The reason is for people.
    case unreadable(String)

    init(_ error: FileError) { self = error.isTransient ? .busy : .unreadable("\(error)") }
}

/// What a `LogScrub` has read.
public struct ScrubReading: Sendable {
    /// The offsets from here on were not reached.
    public var endOffset: Int64
    public var digest: LogDigest
    /// The bytes that were read from the disk.
    public var bytes: Int64 = 0
    /// Whether an intact batch has records among the offsets.
    public var hasRecords = false
    /// Damage that the log did not know.
    var damage: [DamagedRange] = []
    /// Whether it has found a gap before `Log.upgradeOffset`, and has stored the marker for it.
    var hasUnmarkedGap = false

    public init(endOffset: Int64 = 0, digestOffsets: Range<Int64> = 0..<0) {
        self.endOffset = endOffset
        digest = LogDigest(of: digestOffsets)
    }

    public var damagedOffsets: [Range<Int64>] { damage.map(\.offsets) }
}

/// One comparison of an open log with its files, for the blocking pool. It opens them by their paths, and changes none of them.
public struct LogScrub: Sendable {
    public typealias Outcome = Result<ScrubReading, ScrubFailure>

    fileprivate enum Work {
        case none(Outcome)
        case segment(SegmentScrub)
        case derivedFiles(DerivedFileScrub)
    }

    fileprivate let work: Work
    fileprivate let generation: UInt64

    /// Blocks. Give the outcome to `Log.finish`.
    public func run() -> Outcome {
        switch work {
        case .none(let outcome): outcome
        case .segment(let scrub): scrub.run()
        case .derivedFiles(let scrub): scrub.run()
        }
    }
}

extension Log {
    /// The offsets whose batches are in the segments' files.
    public var storedOffsets: Range<Int64> {
        localStartOffset..<max(bufferedOffset ?? writtenOffset, localStartOffset)
    }

    /// Each segment's part of `storedOffsets`, in order.
    public var storedSlices: [LogSlice] {
        segments.segments.compactMap { segment in
            let offsets = (segment.baseOffset..<segment.nextOffset).clamped(to: storedOffsets)
            return offsets.isEmpty ? nil : LogSlice(offsets: offsets, bytes: storedSize(of: segment))
        }
    }

    /// Plans a comparison with the disk. Offsets outside of `storedOffsets` count as read.
    public func scrub(_ target: ScrubTarget) -> LogScrub { LogScrub(work: work(for: target), generation: generation) }

    private func work(for target: ScrubTarget) -> LogScrub.Work {
        if let failure { return .none(.failure(.unreadable("\(failure)"))) }
        if isTruncating || segments.segments.contains(where: \.isBeingNamed) { return .none(.failure(.busy)) }
        guard case .batches(let slice, let digestOffsets) = target else { return .derivedFiles(DerivedFileScrub(self)) }
        let offsets = slice.offsets.clamped(to: storedOffsets)
        guard !offsets.isEmpty, let segment = segments.segments.first(where: { $0.nextOffset > offsets.lowerBound })
        else { return .none(.success(ScrubReading(endOffset: slice.offsets.upperBound, digestOffsets: digestOffsets))) }
        let part = LogSlice(
            offsets: offsets.lowerBound..<min(offsets.upperBound, segment.nextOffset), bytes: slice.bytes)
        return .segment(SegmentScrub(part, in: segment, of: self, digestOffsets: digestOffsets))
    }

    /// Records the damage that a scrub has found. If retention, compaction or a truncation has changed files meanwhile,
    /// whatever looked wrong may be their work, and the outcome is `busy`.
    public func finish(_ scrub: LogScrub, outcome: LogScrub.Outcome) -> LogScrub.Outcome {
        if case .success(let reading) = outcome, reading.damage.isEmpty, !reading.hasUnmarkedGap { return outcome }
        guard scrub.generation == generation else { return .failure(.busy) }
        if case .success(let reading) = outcome, case .segment(let read) = scrub.work,
            let index = segments.index(of: read.baseOffset)
        {
            if reading.hasUnmarkedGap { hasGaps = true }
            for range in reading.damage { segments.segments[index].recordUnlessKnown(range) }
        }
        return outcome
    }

    /// Makes the batches that have any of these offsets count as damaged, although their checksums are right.
    public func markDamaged(_ ranges: [Range<Int64>]) -> LogQueryResult<Void> {
        beginQuery { (set, mode) throws(ReadFailure) in
            let location = set.location
            for index in set.segments.indices {
                set.willRead(index)
                try set.segments[index].repairingAsNeeded(location, mode) { (segment) throws(ReadFailure) in
                    for offsets in ranges { try segment.markDamaged(offsets, location, mode) }
                }
            }
        }
    }
}

extension Segment {
    fileprivate mutating func markDamaged(
        _ offsets: Range<Int64>, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) {
        let part = offsets.clamped(to: baseOffset..<nextOffset)
        guard !part.isEmpty, let first = try locate(part.lowerBound, location, mode),
            let last = try locate(part.upperBound - 1, location, mode), first.position <= last.position,
            first.header.baseOffset < last.header.nextOffset
        else { return }
        recordUnlessKnown(
            DamagedRange(
                positions: first.position..<(last.position + Int64(last.header.totalSize)),
                offsets: first.header.baseOffset..<last.header.nextOffset))
    }
}

extension LogDirectory {
    /// The `.cut` files of all partitions. A directory that cannot be listed is left out. Blocks.
    public func cutFiles() -> [(partition: TopicPartition, path: String)] {
        let names = (try? fileSystem.list(path)) ?? []
        return names.compactMap(TopicPartition.init(directoryName:)).flatMap { partition in
            let directory = path(of: partition)
            let files = (try? fileSystem.list(directory)) ?? []
            return files.filter { $0.hasSuffix(LogFiles.cutSuffix) }.map { (partition, "\(directory)/\($0)") }
        }
    }
}
