import MartletBytes

/// The distribution of sizes in bytes. Sizes below 64 have a bucket each, and each further power of two has 32 buckets.
package struct SizeHistogram: Equatable {
    private static let significantBits = 6
    private static let bucketsPerPowerOfTwo = 1 << (significantBits - 1)

    package private(set) var count: Int64 = 0
    package private(set) var sum: Int64 = 0
    package private(set) var minimum = Int64.max
    package private(set) var maximum: Int64 = 0
    private var buckets: [Int64] = []

    /// Rounded to a whole byte.
    package var mean: Int64 { (sum + count / 2) / max(count, 1) }

    mutating func add(_ size: Int) {
        count += 1
        sum += Int64(size)
        minimum = min(minimum, Int64(size))
        maximum = max(maximum, Int64(size))
        let index = Self.bucket(of: size)
        if index >= buckets.count { buckets += repeatElement(0, count: index + 1 - buckets.count) }
        buckets[index] += 1
    }

    /// Returns a size that `percent` of the sizes do not exceed. It is at most 1/32 above the smallest such size.
    package func percentile(_ percent: Int64) -> Int64 {
        let rank = (count * percent + 99) / 100
        var seen: Int64 = 0
        for (index, bucketCount) in buckets.enumerated() {
            seen += bucketCount
            if seen >= rank { return min(Self.largestSize(inBucket: index), maximum) }
        }
        return maximum
    }

    private static func bucket(of size: Int) -> Int {
        let droppedBits = max(Int.bitWidth - size.leadingZeroBitCount - significantBits, 0)
        return droppedBits * bucketsPerPowerOfTwo + size >> droppedBits
    }

    private static func largestSize(inBucket index: Int) -> Int64 {
        let droppedBits = max(index / bucketsPerPowerOfTwo - 1, 0)
        let keptBits = index - droppedBits * bucketsPerPowerOfTwo
        return Int64(keptBits + 1) << droppedBits - 1
    }
}

extension SizeHistogram {
    init(from cursor: inout ByteCursor) throws(DecodeError) {
        count = try cursor.varlong()
        sum = try cursor.varlong()
        minimum = try cursor.varlong()
        maximum = try cursor.varlong()
        for _ in try 0..<cursor.unsignedVarint() { buckets.append(try cursor.varlong()) }
    }

    func write(to writer: inout ByteWriter) {
        for number in [count, sum, minimum, maximum] { writer.writeVarlong(number) }
        writer.writeUnsignedVarint(UInt32(buckets.count))
        for bucketCount in buckets { writer.writeVarlong(bucketCount) }
    }
}
