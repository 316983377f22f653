import MartletBytes
import MartletMetadata

/// The tables of a mirror as the records of a compacted topic at the target.
///
/// The key `TOPIC/PARTITION` has the head of a target partition's table, with its position and its newest ranges.
/// `TOPIC/PARTITION/NUMBER` has a page of older ranges, which never changes. A page is written before the head that
/// names it and deleted after the head that does not, so the tables are whole wherever a reader stops.
public struct ExportJournal {
    public typealias Entry = (key: String, value: [UInt8]?)

    /// Version 1 has added the leader epoch, and version 2 the tombstone guarantee.
    static let version: UInt8 = 2

    private var values: [String: [UInt8]] = [:]

    public init() {}

    /// The name of the topic, and the transactional id. Patterns do not select a name that begins so.
    public static func name(of mirror: String) -> String { "__martlet-mirror-\(mirror)" }

    /// Applies the topic's next committed record.
    public mutating func apply(_ entry: Entry) { values[entry.key] = entry.value }

    /// The tables by target partition.
    ///
    /// - Throws: `InvalidMirror` if a record is corrupt or has a later version.
    public func tables() throws(InvalidMirror) -> [TopicPartition: OffsetTable] {
        var tables: [TopicPartition: OffsetTable] = [:]
        for (key, value) in values {
            let parts = key.split(separator: "/")
            if parts.count == 3 { continue }
            let table = value.withUnsafeBytes { try? self.table(key, head: $0) }
            guard parts.count == 2, let index = Int32(parts[1]), let table else {
                throw InvalidMirror("the record with the key '\(key)' is damaged, or of a later version")
            }
            tables[TopicPartition(topic: String(parts[0]), partition: index)] = table
        }
        return tables
    }

    private func table(_ key: String, head: UnsafeRawBufferPointer) throws(DecodeError) -> OffsetTable {
        var cursor = ByteCursor(head)
        let version = try cursor.uint8()
        guard version <= ExportJournal.version else { throw .unsupportedVersion }
        let leaderEpoch: Int32 = version >= 1 ? try cursor.int32() : -1
        var table = try OffsetTable(
            sourceName: String(decoding: cursor.take(Int(cursor.unsignedVarint())), as: UTF8.self),
            sourceId: cursor.uuid(), targetId: cursor.uuid(), position: cursor.offset(), targetEnd: cursor.offset())
        table.leaderEpoch = leaderEpoch
        table.knownFrom = try cursor.offset()
        table.firstPage = try cursor.offset()
        table.storedPages = try table.firstPage..<table.firstPage + cursor.offset()
        for number in table.storedPages { try table.pages.append(RangePage(stored: values["\(key)/\(number)"] ?? [])) }
        let hasGuarantee = version >= 2 ? try cursor.bool() : false
        if hasGuarantee { table.tombstoneGuarantee = try TombstoneGuarantee(from: &cursor) }
        table.newest = try cursor.ranges()
        guard table.newest.last.map({ $0.sourceEnd <= table.position && $0.targetEnd == table.targetEnd }) ?? true
        else { throw .invalidNumber }
        return table
    }
}

extension OffsetTable {
    /// The records that bring the journal up to date, in their order. From now on they count as written.
    public mutating func takeEntries(of target: TopicPartition) -> [ExportJournal.Entry] {
        let key = "\(target.topic)/\(target.partition)"
        let numbers = firstPage..<firstPage + Int64(pages.count)
        var head = ByteWriter()
        head.write(ExportJournal.version)
        head.write(leaderEpoch)
        head.writeUnsignedVarint(UInt32(sourceName.utf8.count))
        head.write(Array(sourceName.utf8))
        head.write(sourceId)
        head.write(targetId)
        for number in [position, targetEnd, knownFrom, firstPage, Int64(pages.count)] { head.writeVarlong(number) }
        head.write(tombstoneGuarantee != nil)
        tombstoneGuarantee?.encode(into: &head)
        head.write(ranges: newest)
        var entries: [ExportJournal.Entry] = numbers.clamped(to: storedPages.upperBound..<Int64.max).map {
            ("\(key)/\($0)", pages[Int($0 - firstPage)].bytes)
        }
        entries.append((key, head.bytes))
        for number in storedPages.clamped(to: 0..<firstPage) { entries.append(("\(key)/\(number)", nil)) }
        storedPages = numbers
        return entries
    }
}
