import MartletBytes

/// Counts distinct keys in bounded memory, from the k minimum values of their hashes (Bar-Yossef and others, 2002).
///
/// Hashes are spread evenly. So if the k-th smallest is at a fraction f of their range, there are about (k - 1) / f.
package struct DistinctKeys: Equatable {
    /// The estimate's standard error is 1 / √(k - 2), which is 2.2 %.
    static let capacity = 2_048

    /// In ascending order.
    private var smallest: [UInt64] = []

    package var isExact: Bool { smallest.count < Self.capacity }

    package var count: Int64 {
        guard !isExact, let largest = smallest.last else { return Int64(smallest.count) }
        let fraction = Double(largest) / Double(UInt64.max)
        return Int64(min(Double(Self.capacity - 1) / fraction, 1e18))
    }

    /// Returns a hash that is the same in every process: FNV-1a, mixed by the last step of MurmurHash3.
    static func hash(of key: UnsafeRawBufferPointer) -> UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in key { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        hash = (hash ^ hash >> 33) &* 0xFF51_AFD7_ED55_8CCD
        hash = (hash ^ hash >> 33) &* 0xC4CE_B9FE_1A85_EC53
        return hash ^ hash >> 33
    }

    mutating func add(hash: UInt64) {
        if !isExact, let largest = smallest.last, hash >= largest { return }
        let index = firstIndex(notBelow: hash)
        if index < smallest.count, smallest[index] == hash { return }
        if !isExact { smallest.removeLast() }
        smallest.insert(hash, at: index)
    }

    private func firstIndex(notBelow hash: UInt64) -> Int {
        var low = 0
        var high = smallest.count
        while low < high {
            let middle = (low + high) / 2
            if smallest[middle] < hash { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension DistinctKeys {
    init(from cursor: inout ByteCursor) throws(DecodeError) {
        for _ in try 0..<cursor.unsignedVarint() { smallest.append(try cursor.uint64()) }
    }

    func write(to writer: inout ByteWriter) {
        writer.writeUnsignedVarint(UInt32(smallest.count))
        for hash in smallest { writer.write(hash) }
    }
}
