/// A set of numbers from 0. It allocates only for those from 64.
struct BitSet {
    private var first: UInt64 = 0
    private var others: [UInt64] = []

    var allocatedWords: Int { others.count }

    func contains(_ number: Int) -> Bool {
        let word = number < 64 ? first : number / 64 <= others.count ? others[number / 64 - 1] : 0
        return word & (1 << (number % 64)) != 0
    }

    mutating func insert(_ number: Int) {
        if number < 64 {
            first |= 1 << number
        } else {
            grow(to: number / 64)
            others[number / 64 - 1] |= 1 << (number % 64)
        }
    }

    mutating func formUnion(_ other: BitSet) {
        first |= other.first
        grow(to: other.others.count)
        for index in other.others.indices { others[index] |= other.others[index] }
    }

    private mutating func grow(to count: Int) {
        if count > others.count { others += repeatElement(0, count: count - others.count) }
    }
}
