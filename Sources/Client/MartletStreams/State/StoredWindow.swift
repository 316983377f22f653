/// An open window of a key, with its encoded result. The times are those of `Windowed`. It is also an item of a `Timeline`.
struct StoredWindow {
    var start: Int64
    var end: Int64
    var value: [UInt8]

    /// In an entry.
    var size: Int { 24 + value.count }

    /// Reads an entry that has several, in the order of their times.
    static func list(in entry: Entry?) throws(StreamsError) -> [StoredWindow] {
        var reader = StoreReader(entry?.value ?? [])
        var windows: [StoredWindow] = []
        while !reader.isAtEnd {
            let start = try reader.integer()
            let end = try reader.integer()
            windows.append(StoredWindow(start: start, end: end, value: try reader.bytes(count: Int(reader.integer()))))
        }
        return windows
    }

    static func bytes(of windows: [StoredWindow]) -> [UInt8] {
        var bytes: [UInt8] = []
        for window in windows {
            bytes.append(integer: window.start)
            bytes.append(integer: window.end)
            bytes.append(integer: Int64(window.value.count))
            bytes.append(contentsOf: window.value)
        }
        return bytes
    }
}
