/// An open window of a key, with its encoded result. The times are those of `Windowed`.
struct StoredWindow {
    var start: Int64
    var end: Int64
    var value: [UInt8]

    /// Reads the entry of a key, which has all its open sessions in the order of their times.
    static func sessions(in entry: Entry?) throws(StreamsError) -> [StoredWindow] {
        var reader = StoreReader(entry?.value ?? [])
        var sessions: [StoredWindow] = []
        while !reader.isAtEnd {
            let start = try reader.integer()
            let end = try reader.integer()
            sessions.append(StoredWindow(start: start, end: end, value: try reader.bytes(count: Int(reader.integer()))))
        }
        return sessions
    }

    /// Returns nil if there are no sessions. The entry is due when the first one closes.
    static func entry(of sessions: [StoredWindow], closingAfter retention: Int64) -> Entry? {
        let sorted = sessions.sorted { $0.end < $1.end }
        guard let first = sorted.first else { return nil }
        var bytes: [UInt8] = []
        for session in sorted {
            bytes.append(integer: session.start)
            bytes.append(integer: session.end)
            bytes.append(integer: Int64(session.value.count))
            bytes.append(contentsOf: session.value)
        }
        return Entry(value: bytes, dueTime: first.end + retention)
    }
}
