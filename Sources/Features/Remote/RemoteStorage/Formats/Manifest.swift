import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletObjectStorage

/// Says where the bucket has a range of a partition's offsets.
struct ManifestEntry: Sendable, Equatable {
    enum Kind: UInt8 {
        /// An *extent*, which is a run of whole batches as the log has them, in an object of its own.
        case extent
        /// A small extent in a *pack*, which is an object that many partitions share.
        case packedExtent
        /// A *page*, which lists older extents in the format of a manifest.
        case page
    }

    var kind: Kind
    /// The offsets for which the entry counts. Its bytes may have batches before and after these.
    var offsets: Range<Int64>
    /// The leader epoch of the last of these records; unknown if the entry's end was cut off.
    var lastEpoch: LeaderEpoch
    /// Whether records are missing, as after a compaction.
    var hasGaps: Bool
    /// The bytes of the records.
    var size: Int64
    var location: ObjectRange
    /// Empty in a manifest of version 0.
    var index = EntryIndex()

    /// The part of the entry within a range; nil if there is none.
    func clamped(to range: Range<Int64>) -> ManifestEntry? {
        guard offsets.overlaps(range) else { return nil }
        var part = self
        part.offsets = offsets.clamped(to: range)
        if part.offsets.upperBound < offsets.upperBound { part.lastEpoch = .unknown }
        return part
    }

    /// The extents of a page that lie within this entry's offsets. They cover exactly these.
    func extents(in page: Manifest) -> Result<[ManifestEntry], RemoteError> {
        let part = Manifest(entries: page.entries.compactMap { $0.clamped(to: offsets) })
        guard part.offsets == offsets, part.entries.allSatisfy({ $0.kind != .page }) else {
            return .failure(.damaged(location.object.key, reason: "does not fit its manifest"))
        }
        return .success(part.entries)
    }
}

/// The list of the objects that have a partition's records.
struct Manifest: Sendable, Equatable {
    /// By offset. Each begins where its predecessor ends.
    private(set) var entries: [ManifestEntry] = []
    /// How far the leader's log was compacted at the last full copy; 0 if there was none.
    var copiedCleanedOffset: Int64 = 0
    /// The round in which that copy began.
    var copyRound: Int64 = 0
    /// The `LogSummary` at the end of the entries, which takes less memory in its encoded form. It is empty in a page, and
    /// in a manifest of version 0.
    var encodedSummary: [UInt8] = []
    /// Whether tiering is turned off, and `remote.log.delete.on.disable` has deleted the records that no disk had.
    var isDeletionOnDisableApplied = false

    init(entries: [ManifestEntry] = []) {
        precondition(Self.areContiguous(entries), "a manifest has no hole")
        self.entries = entries
    }

    /// nil if there are no entries.
    var offsets: Range<Int64>? {
        guard let first = entries.first, let last = entries.last else { return nil }
        return first.offsets.lowerBound..<last.offsets.upperBound
    }

    /// The bytes of the records.
    var size: Int64 { entries.reduce(0) { $0 &+ $1.size } }

    /// nil for a page, and for a manifest of version 0, which has no indexes either.
    var summary: LogSummary? { entries.isEmpty ? LogSummary() : LogSummary.decode(encodedSummary) }

    /// Whether a log that is compacted up to an offset may have lost records since they were uploaded.
    func lacksCompaction(upTo cleanedOffset: Int64) -> Bool {
        guard let offsets else { return false }
        return cleanedOffset > max(copiedCleanedOffset, offsets.lowerBound)
    }

    mutating func append(_ entry: ManifestEntry) {
        precondition(entry.offsets.lowerBound == offsets?.upperBound ?? entry.offsets.lowerBound, "there is no hole")
        entries.append(entry)
    }

    mutating func removeRecords(before offset: Int64) {
        entries = entries.compactMap { $0.clamped(to: offset..<Int64.max) }
    }

    /// Puts entries in the place of those with the same offsets. Returns false, and changes nothing, if that would leave a
    /// hole.
    mutating func replaceRecords(with replacement: [ManifestEntry]) -> Bool {
        guard let replaced = Manifest(entries: replacement).offsets else { return true }
        let before = entries.compactMap { $0.clamped(to: 0..<replaced.lowerBound) }
        let after = entries.compactMap { $0.clamped(to: replaced.upperBound..<Int64.max) }
        let joined = before + replacement + after
        guard Self.areContiguous(joined) else { return false }
        entries = joined
        return true
    }

    private static func areContiguous(_ entries: [ManifestEntry]) -> Bool {
        zip(entries, entries.dropFirst()).allSatisfy { $0.offsets.upperBound == $1.offsets.lowerBound }
    }
}

// MARK: - Stored form

extension Manifest {
    func encoded(at level: FormatLevel) -> [UInt8] {
        var format: ObjectFormat = level.hasVerifiedExtentAges ? .manifest : .manifestAtLevelZero
        if isDeletionOnDisableApplied, level.hasDeletionOnDisable { format = .manifestAfterDisable }
        return format.encode { writer in
            writer.writeVarlong(copiedCleanedOffset)
            writer.writeVarlong(copyRound)
            writer.writeUnsignedVarint(UInt32(entries.count))
            for entry in entries { entry.encode(version: format.version, into: &writer) }
            writer.writeUnsignedVarint(UInt32(encodedSummary.count))
            encodedSummary.withUnsafeBytes { writer.write($0) }
            if format.version >= 3 { writer.write(isDeletionOnDisableApplied) }
        }
    }

    static func decode(_ bytes: [UInt8], of key: ObjectKey) -> Result<Manifest, RemoteError> {
        ObjectFormat.manifestAfterDisable.decode(bytes, of: key) { cursor, version in
            var manifest = Manifest()
            manifest.copiedCleanedOffset = try cursor.naturalNumber()
            manifest.copyRound = try cursor.naturalNumber()
            manifest.entries = try cursor.elements(minimumSize: 29) { cursor throws(DecodeError) in
                try ManifestEntry(from: &cursor, version: version)
            }
            if version >= 1 {
                let summarySize = Int(try cursor.unsignedVarint())
                manifest.encodedSummary = Array(try cursor.take(summarySize))
            }
            if version >= 3 { manifest.isDeletionOnDisableApplied = try cursor.bool() }
            guard areContiguous(manifest.entries) else { throw DecodeError.invalidNumber }
            return manifest
        }
    }
}

extension ManifestEntry {
    fileprivate func encode(version: UInt8, into writer: inout ByteWriter) {
        writer.write(kind.rawValue)
        writer.writeOffsets(offsets)
        writer.writeVarint(lastEpoch.rawValue)
        writer.write(hasGaps)
        writer.writeVarlong(size)
        location.object.encode(into: &writer)
        location.encodeBytes(into: &writer)
        index.encode(endOffset: offsets.upperBound, version: version, into: &writer)
    }

    fileprivate init(from cursor: inout ByteCursor, version: UInt8) throws(DecodeError) {
        guard let kind = Kind(rawValue: try cursor.uint8()) else { throw .unsupportedVersion }
        self.kind = kind
        offsets = try cursor.offsets()
        guard !offsets.isEmpty else { throw .invalidLength }
        lastEpoch = LeaderEpoch(try cursor.varint())
        hasGaps = try cursor.bool()
        size = try cursor.naturalNumber()
        location = try ObjectRange(in: try RemoteObjectID(from: &cursor), from: &cursor)
        guard version >= 1 else { return }
        index = try EntryIndex(endOffset: offsets.upperBound, version: version, from: &cursor)
        let indexedSize = index.blocks.reduce(0) { $0 &+ $1.size }
        guard index.blocks.isEmpty || indexedSize == location.bytes.count else { throw .invalidLength }
        // The aborted transactions follow these bytes, and the calculation of their end must not overflow.
        guard location.bytes.upperBound <= Int.max / 2 else { throw .invalidLength }
    }
}
