import MartletBytes

/// Finds the most frequent keys of a stream in bounded memory, by the algorithm of Misra and Gries (1982).
///
/// When all counters are taken, a further key raises `threshold`, and the keys that cannot be more frequent than that
/// lose their counters. So a key without a counter has at most `threshold` records, which is at most one in
/// `capacity + 1` of all. A key that got its counter before the first such eviction is counted exactly.
package struct FrequentKeys: Equatable {
    /// A key and how often it has occurred.
    package struct Counter: Equatable {
        /// The first `maximumKeyBytes` of the key.
        package let prefix: [UInt8]
        /// The size of the whole key in bytes.
        package let keySize: Int
        /// Where the record is with which the key got its counter.
        package let partition: Int32
        package let offset: Int64
        /// How many records the key may have had before it got its counter.
        let uncounted: Int64
        /// The key has at least this many records.
        package fileprivate(set) var count: Int64 = 1
        /// Whether the counted records are all in `partition`.
        package fileprivate(set) var isInOnePartition = true

        /// The key has at most this many records.
        package var maximumCount: Int64 { count + uncounted }
    }

    static let capacity = 512
    static let maximumKeyBytes = 100
    private static let reportedKeys = 20

    private var threshold: Int64 = 0
    /// By the hash of the key.
    private var counters: [UInt64: Counter] = [:]

    mutating func add(_ key: UnsafeRawBufferPointer, hash: UInt64, partition: Int32, offset: Int64) {
        if let index = counters.index(forKey: hash) {
            counters.values[index].count += 1
            if counters.values[index].partition != partition { counters.values[index].isInOnePartition = false }
        } else if counters.count < Self.capacity {
            counters[hash] = Counter(
                prefix: Array(key.prefix(Self.maximumKeyBytes)), keySize: key.count, partition: partition,
                offset: offset, uncounted: threshold)
        } else {
            threshold += 1
            counters = counters.filter { $0.value.maximumCount > threshold }
        }
    }

    /// The most frequent keys, from the top. Each is repeated, and is more frequent than any key without a counter.
    package var top: [Counter] {
        Array(ranked.prefix(Self.reportedKeys).prefix { $0.count > max(threshold, 1) })
    }

    /// No key outside `top` has more records than this.
    package var maximumCountOfOthers: Int64 {
        let others = ranked.dropFirst(top.count)
        return others.map(\.maximumCount).max() ?? threshold
    }

    private var ranked: [Counter] {
        counters.values.sorted { first, second in
            guard first.count == second.count else { return first.count > second.count }
            return first.prefix.lexicographicallyPrecedes(second.prefix)
        }
    }
}

extension FrequentKeys {
    init(from cursor: inout ByteCursor) throws(DecodeError) {
        threshold = try cursor.varlong()
        for _ in try 0..<cursor.unsignedVarint() {
            let hash = try cursor.uint64()
            let keySize = try cursor.varint()
            let prefix = try cursor.take(min(Int(keySize), Self.maximumKeyBytes))
            counters[hash] = try Counter(
                prefix: Array(prefix), keySize: Int(keySize), partition: cursor.varint(), offset: cursor.varlong(),
                uncounted: cursor.varlong(), count: cursor.varlong(), isInOnePartition: cursor.bool())
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.writeVarlong(threshold)
        writer.writeUnsignedVarint(UInt32(counters.count))
        for (hash, counter) in counters {
            writer.write(hash)
            writer.writeVarint(Int32(clamping: counter.keySize))
            writer.write(counter.prefix)
            writer.writeVarint(counter.partition)
            writer.writeVarlong(counter.offset)
            writer.writeVarlong(counter.uncounted)
            writer.writeVarlong(counter.count)
            writer.write(counter.isInOnePartition)
        }
    }
}
