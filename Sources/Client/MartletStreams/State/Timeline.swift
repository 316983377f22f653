/// The items of one key in the order of their starts: its open sessions, or the changes of its value in a table.
///
/// It is a B+ tree whose pages are entries of the store, so each operation takes logarithmic time, and no entry grows with
/// the number of items. Level 0 has the items. A page's *bound* is the earliest start that it may have, and is 0 for the first
/// page of each level. If a level has several pages, the level above it has their bounds as its items. Only a first page can be
/// empty, and then has no entry.
///
/// A page of level 0 is due when its first item expires.
struct Timeline {
    private static let pageBytes = 1_024

    let store: PartitionStore
    /// The application's key.
    let key: [UInt8]
    /// Whether the first page is the entry of the plain key. A table has its present value there.
    let usesPlainKey: Bool
    /// How long after its end an item expires, in milliseconds.
    var retention: Int64 = 0
    /// For queries.
    var readsCommitted = false

    func all() throws -> [StoredWindow] {
        var items: [StoredWindow] = []
        while let next = try first(after: items.last?.start ?? -1) { items.append(next) }
        return items
    }

    func last(notAfter time: Int64) throws -> StoredWindow? { try last(notAfter: time, level: 0) }

    func first(after time: Int64) throws -> StoredWindow? { try first(after: time, level: 0) }

    /// It replaces an item with the same start.
    func insert(_ item: StoredWindow) throws { try insert(item, level: 0) }

    func remove(start: Int64) throws { try remove(start: start, level: 0) }

    /// Removes and returns the item for which a page is due.
    func removeFirst(of page: PartitionStore.Slot) throws -> StoredWindow {
        guard let item = try StoredWindow.list(in: page.current).first else { throw StoreReader.malformed }
        try remove(start: item.start)
        return item
    }

    // MARK: Searching

    private func last(notAfter time: Int64, level: Int64) throws -> StoredWindow? {
        var limit = time
        while limit >= 0 {
            let bound = try bound(ofPageFor: limit, level: level)
            if let item = try items(bound: bound, level: level).last(where: { $0.start <= limit }) { return item }
            limit = bound - 1
        }
        return nil
    }

    private func first(after time: Int64, level: Int64) throws -> StoredWindow? {
        let bound = try bound(ofPageFor: time, level: level)
        if let item = try items(bound: bound, level: level).first(where: { $0.start > time }) { return item }
        guard try exists(level: level + 1), let next = try first(after: bound, level: level + 1) else { return nil }
        return try items(bound: next.start, level: level).first
    }

    private func bound(ofPageFor time: Int64, level: Int64) throws -> Int64 {
        guard try exists(level: level + 1) else { return 0 }
        return try last(notAfter: time, level: level + 1)?.start ?? 0
    }

    /// Only for the levels above 0, whose first page always has the bound 0.
    private func exists(level: Int64) throws -> Bool { try entry(bound: 0, level: level) != nil }

    // MARK: Changing

    private func insert(_ item: StoredWindow, level: Int64) throws {
        let bound = try bound(ofPageFor: item.start, level: level)
        var page = try items(bound: bound, level: level).filter { $0.start != item.start }
        page.insert(item, at: page.firstIndex { $0.start > item.start } ?? page.count)
        try writeSplitting(page, bound: bound, level: level)
    }

    private func remove(start: Int64, level: Int64) throws {
        let bound = try bound(ofPageFor: start, level: level)
        let page = try items(bound: bound, level: level).filter { $0.start != start }
        try writeSplitting(page, bound: bound, level: level)
        if page.isEmpty, bound > 0 { try remove(start: bound, level: level + 1) }
        guard level > 0, try !exists(level: level + 1), try items(bound: 0, level: level).count == 1 else { return }
        // The level below has only one page now.
        try write([], bound: 0, level: level)
    }

    private func writeSplitting(_ page: [StoredWindow], bound: Int64, level: Int64) throws {
        let size = page.reduce(0) { $0 + $1.size }
        guard page.count > 1, size > Self.pageBytes else { return try write(page, bound: bound, level: level) }
        let middle = page.count / 2
        let newBound = page[middle].start
        if try !exists(level: level + 1) { try write([Self.item(forBound: 0)], bound: 0, level: level + 1) }
        try insert(Self.item(forBound: newBound), level: level + 1)
        try writeSplitting(Array(page[..<middle]), bound: bound, level: level)
        try writeSplitting(Array(page[middle...]), bound: newBound, level: level)
    }

    private static func item(forBound bound: Int64) -> StoredWindow { StoredWindow(start: bound, end: 0, value: []) }

    // MARK: Pages

    private func storeKey(bound: Int64, level: Int64) -> [UInt8] {
        let isPlain = usesPlainKey && bound == 0 && level == 0
        return isPlain ? StoreKey.plain(key) : StoreKey.page(bound: bound, level: level, key: key)
    }

    private func entry(bound: Int64, level: Int64) throws -> Entry? {
        let storeKey = storeKey(bound: bound, level: level)
        return readsCommitted ? try store.committedEntry(for: storeKey) : try store.slot(for: storeKey).current
    }

    private func items(bound: Int64, level: Int64) throws -> [StoredWindow] {
        try StoredWindow.list(in: entry(bound: bound, level: level))
    }

    private func write(_ page: [StoredWindow], bound: Int64, level: Int64) throws {
        let entry = page.first.map {
            Entry(value: StoredWindow.bytes(of: page), dueTime: level == 0 ? $0.end + retention : nil)
        }
        try store.write(entry, to: store.slot(for: storeKey(bound: bound, level: level)))
    }
}
