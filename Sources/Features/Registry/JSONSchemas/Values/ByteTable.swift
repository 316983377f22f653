/// A map that never changes, with keys that are compared byte by byte, as JSON Schema requires and `String` does not.
/// A look-up is a binary search and allocates nothing.
struct ByteTable<Value: Sendable> {
    private var storage: [UInt8] = []
    private var ranges: [Range<Int>] = []
    private(set) var values: [Value] = []

    init(_ entries: [[UInt8]: Value]) {
        for (key, value) in entries.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            ranges.append(storage.count..<storage.count + key.count)
            storage += key
            values.append(value)
        }
    }

    /// The number of entries plus the bytes of their keys.
    var size: Int { values.count + storage.count }

    func key(at index: Int) -> ArraySlice<UInt8> { storage[ranges[index]] }

    subscript(key: ArraySlice<UInt8>) -> Value? { index(of: key).map { values[$0] } }

    func index(of key: ArraySlice<UInt8>) -> Int? { key.withUnsafeBufferPointer { index(of: $0) } }

    func index(of key: UnsafeBufferPointer<UInt8>) -> Int? {
        var low = 0
        var high = ranges.count
        while low < high {
            let middle = (low + high) / 2
            let order = compare(key, with: ranges[middle])
            if order == 0 { return middle }
            if order < 0 { high = middle } else { low = middle + 1 }
        }
        return nil
    }

    private func compare(_ key: UnsafeBufferPointer<UInt8>, with range: Range<Int>) -> Int {
        for offset in 0..<min(key.count, range.count) {
            let difference = Int(key[offset]) - Int(storage[range.lowerBound + offset])
            if difference != 0 { return difference }
        }
        return key.count - range.count
    }
}
