/// Splits a stream of bytes into lines. The stream may arrive in pieces of any size.
struct LineBuffer {
    private var bytes: [UInt8] = []
    private var start = 0

    mutating func append(_ piece: [UInt8]) {
        if start > 0 {
            bytes.removeFirst(start)
            start = 0
        }
        bytes.append(contentsOf: piece)
    }

    /// Returns the next line without its line end; nil if no complete line has arrived.
    mutating func next() -> [UInt8]? {
        guard let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) else { return nil }
        defer { start = end + 1 }
        return Array(bytes[start..<end])
    }

    /// Returns the bytes after the last line end; nil if there are none. To be called when the stream has ended.
    mutating func takeRest() -> [UInt8]? {
        defer {
            bytes = []
            start = 0
        }
        return start < bytes.count ? Array(bytes[start...]) : nil
    }
}
