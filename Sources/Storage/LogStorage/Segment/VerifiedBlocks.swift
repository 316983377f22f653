import MartletBugInjection

/// The parts of a segment whose checksums were compared lately: all batches that begin in a block of 1
/// MiB. Behind `end` everything was written lately and needs no comparison.
struct VerifiedBlocks: Sendable {
    static var blockSize: Int64 { Threshold.verifiedBlock.isSmall ? 1_024 : 1 << 20 }

    /// Behind this position everything counts as compared.
    var end: Int64
    private var bits: [UInt64] = []

    init(end: Int64 = 0) { self.end = end }

    /// The blocks that must be compared before batches that begin in this range can be served.
    func missing(in positions: Range<Int64>) -> [Int64] {
        let upper = min(positions.upperBound, end)
        guard positions.lowerBound < upper else { return [] }
        let blocks = (positions.lowerBound / VerifiedBlocks.blockSize)...((upper - 1) / VerifiedBlocks.blockSize)
        return blocks.filter { !contains($0) }
    }

    private func contains(_ block: Int64) -> Bool {
        let word = Int(block / 64)
        return word < bits.count && bits[word] & (1 << UInt64(block % 64)) != 0
    }

    mutating func insert(_ block: Int64) {
        let word = Int(block / 64)
        while bits.count <= word { bits.append(0) }
        bits[word] |= 1 << UInt64(block % 64)
    }

    /// Adds the blocks that were compared through another copy.
    mutating func formUnion(_ other: VerifiedBlocks) {
        while bits.count < other.bits.count { bits.append(0) }
        for (word, value) in other.bits.enumerated() { bits[word] |= value }
    }
}
