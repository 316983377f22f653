import MartletRecords

/// Stores the pages of a database under a tree of checksums (a Merkle tree). A read returns what was last written, or fails.
///
/// The file's header has the checksum of table 0. Each table has those of some pages, and of some further tables.
/// A checksum within its own page would not do:
///
/// 1. A save changes a count from 5 to 6. The disk drops that page's write, but stores the new checkpoint.
/// 2. The old page fits its old checksum, so the application reads 5.
/// 3. It counts on from there, and writes the result over the right one in the changelog.
///
/// Each page and table has two slots in the file. Writes go to the slot that the stored header does not lead to, and `sync`
/// then replaces the header (shadow paging). So a crash leaves the state of the last sync, and SQLite needs no journal.
/// If the disk drops the header's write, the file has the state of the sync before it, or is found to be damaged.
///
/// Do not use a tree again after it has thrown.
final class PageTree {
    typealias Failure = SQLiteFile.Failure

    private enum Block {
        case page(Int)
        case table(Int)

        /// Where the block's reference is; nil if it is in the header.
        var parent: (table: Int, index: Int)? {
            switch self {
            case .page(let number): (table: number / pagesInTable, index: number % pagesInTable)
            case .table(0): nil
            case .table(let number):
                (table: (number - 1) / childrenInTable, index: pagesInTable + (number - 1) % childrenInTable)
            }
        }

        /// After the header come the first slots of table 0 and its pages, then their second slots, then those of table 1.
        func position(ofSlot slot: UInt32) -> Int {
            let place =
                switch self {
                case .page(let number): (table: number / pagesInTable, index: 1 + number % pagesInTable)
                case .table(let number): (table: number, index: 0)
                }
            let start = 1 + (2 * place.table + Int(slot)) * (1 + pagesInTable)
            return (start + place.index) * pageSize
        }
    }

    /// It is stored as it is in memory, and has no padding. The same holds for `Header`.
    private struct Reference: BitwiseCopyable {
        /// The number of the sync that follows the block's write. It is 0 for a block that was never written.
        var generation: UInt64 = 0
        var slot: UInt32 = 0
        var checksum: UInt32 = 0
    }

    private struct Header: BitwiseCopyable {
        /// SQLite reads a page size from bytes 16 and 17 before the tree takes over. This text has no valid one there.
        static let magic = Array("Martlet stream state, version 1\n".utf8)

        var root = Reference()
        var pageCount: Int64 = 0

        var encoded: [UInt8] {
            let content = Self.magic + withUnsafeBytes(of: self) { Array($0) }
            return content + withUnsafeBytes(of: checksum(of: content)) { Array($0) }
        }
    }

    private final class Table {
        var references: [Reference]
        var isChanged = false

        init(bytes: [UInt8]) { references = bytes.withUnsafeBytes { Array($0.bindMemory(to: Reference.self)) } }
    }

    static let pageSize = 4_096
    /// They take 8 MiB, and cover 1.75 GiB of pages.
    static let defaultCachedTables = 2_048
    private static let childrenInTable = 32
    private static let pagesInTable = pageSize / MemoryLayout<Reference>.size - childrenInTable

    private let file: SQLiteFile
    private let maximumCachedTables: Int
    private var header = Header()
    /// The number of the next sync.
    private var generation: UInt64 = 1
    /// The ancestors of a cached table are cached too.
    private var tables: [Int: Table] = [:]

    /// Reads only the header. Each other block is verified when it is used.
    init(file: SQLiteFile, maximumCachedTables: Int) throws(Failure) {
        self.file = file
        self.maximumCachedTables = maximumCachedTables
        let stored = try file.read(count: header.encoded.count, at: 0)
        let wasNeverSynced = stored.allSatisfy { $0 == 0 }
        if wasNeverSynced { return }
        header = stored.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: Header.magic.count, as: Header.self) }
        guard header.encoded == stored, UInt32(exactly: header.pageCount) != nil else { throw .damage }
        generation = header.root.generation &+ 1
    }

    var pageCount: Int { Int(header.pageCount) }

    func readPage(_ number: Int) throws(Failure) -> [UInt8] {
        try limitCache()
        return try read(.page(number))
    }

    func write(_ bytes: [UInt8], toPage number: Int) throws(Failure) {
        try limitCache()
        try write(bytes, to: .page(number))
        header.pageCount = max(header.pageCount, Int64(number) + 1)
    }

    /// Makes all writes since the last sync durable, in one step.
    func sync() throws(Failure) {
        try writeChangedTables()
        guard header.root.generation == generation else { return }
        try file.sync()
        try file.write(header.encoded, at: 0)
        // The next writes replace blocks that the former header leads to. A power loss must not bring that one back.
        try file.sync()
        generation &+= 1
    }

    private func read(_ block: Block) throws(Failure) -> [UInt8] {
        let reference = try reference(to: block)
        guard reference.generation != 0 else { return [UInt8](repeating: 0, count: Self.pageSize) }
        let bytes = try file.read(count: Self.pageSize, at: block.position(ofSlot: reference.slot))
        guard Self.checksum(of: bytes) == reference.checksum else { throw .damage }
        return bytes
    }

    private func write(_ bytes: [UInt8], to block: Block) throws(Failure) {
        let old = try reference(to: block)
        let isSynced = old.generation != 0 && old.generation != generation
        let slot = isSynced ? old.slot ^ 1 : old.slot
        try file.write(bytes, at: block.position(ofSlot: slot))

        let new = Reference(generation: generation, slot: slot, checksum: Self.checksum(of: bytes))
        if let parent = block.parent {
            let table = try table(parent.table)
            table.references[parent.index] = new
            table.isChanged = true
        } else {
            header.root = new
        }
    }

    private func reference(to block: Block) throws(Failure) -> Reference {
        guard let parent = block.parent else { return header.root }
        return try table(parent.table).references[parent.index]
    }

    private func table(_ number: Int) throws(Failure) -> Table {
        if let cached = tables[number] { return cached }
        let table = Table(bytes: try read(.table(number)))
        tables[number] = table
        return table
    }

    private func writeChangedTables() throws(Failure) {
        // Writing a table changes its parent, which has a lower number.
        for (number, table) in tables.sorted(by: { $0.key > $1.key }) where table.isChanged {
            try write(table.references.withUnsafeBytes { Array($0) }, to: .table(number))
            table.isChanged = false
        }
    }

    private func limitCache() throws(Failure) {
        guard tables.count > maximumCachedTables else { return }
        try writeChangedTables()
        tables = [:]
    }

    private static func checksum(of bytes: [UInt8]) -> UInt32 {
        bytes.withUnsafeBytes { CRC32C.extending(0, with: $0) }
    }
}
