/// Applies the rules of compatibility to one pair of subschemas.
struct Rules {
    let comparison: Comparison
    let readers: Shapes
    let writers: Shapes
    let pair: Pair
    /// Whether `violations` and `causes` are wanted.
    let isExplaining: Bool
    private(set) var isRefuted = false
    private(set) var violations: [(Violation, PathStep)] = []
    /// The incompatible pairs within this one.
    private(set) var causes: [(Pair, PathStep)] = []

    init(_ pair: Pair, in comparison: Comparison, isExplaining: Bool) {
        self.pair = pair
        self.comparison = comparison
        self.isExplaining = isExplaining
        readers = pair.isSwapped ? comparison.writer : comparison.reader
        writers = pair.isSwapped ? comparison.reader : comparison.writer
    }

    mutating func apply() {
        switch (readers[pair.reader], writers[pair.writer]) {
        case (.anything, _), (_, .nothing), (.null, .null), (.boolean, .boolean), (.conditional, .conditional): break
        case (.number(let reader, let readsIntegers), .number(let writer, let writesIntegers)):
            compare(reader, writer)
            if readsIntegers, !writesIntegers { report(.integersOnly) }
        case (.string(let reader), .string(let writer)): compare(reader, writer)
        case (.array(let reader), .array(let writer)): compare(reader, writer)
        case (.object(let reader), .object(let writer)): compare(reader, writer)
        case (.enumeration(let reader), .enumeration(let writer)): compare(reader, writer)
        case (.negation(let reader), .negation(let writer)):
            let swapped = Pair(
                reader: writers.resolve(writer), writer: readers.resolve(reader), isSwapped: !pair.isSwapped)
            if !comparison.holds(swapped, for: pair) { report(.negationExtended) }
        case (.combination(let reader), .combination(let writer)): compare(reader, writer)
        case (.combination(let reader), _) where reader.isUnion: requireAny(reader.branches, [pair.writer])
        case (_, .combination(let writer)) where writer.isIntersection: requireAny([pair.reader], writer.branches)
        default: requireAny([], [])
        }
    }

    func holds(_ reader: NodeIndex, _ writer: NodeIndex) -> Bool { comparison.holds(inner(reader, writer), for: pair) }

    /// Refutes this pair unless the inner one is compatible, and returns whether it is.
    @discardableResult
    mutating func require(_ reader: NodeIndex, _ writer: NodeIndex, at step: PathStep = .here) -> Bool {
        if holds(reader, writer) { return true }
        isRefuted = true
        if isExplaining { causes.append((inner(reader, writer), step)) }
        return false
    }

    mutating func report(_ violation: @autoclosure () -> Violation, at step: PathStep = .here) {
        isRefuted = true
        if isExplaining, violations.count < Comparison.maximumIncompatibilities {
            violations.append((violation(), step))
        }
    }

    /// - Parameter suffix: what follows `min` and `max` in the keywords.
    mutating func compare(_ reader: CountLimits, _ writer: CountLimits, suffix: String) {
        compareLimit("max" + suffix, isUpper: true, reader.maximum, writer.maximum)
        compareLimit("min" + suffix, isUpper: false, reader.minimum, writer.minimum)
    }

    private func inner(_ reader: NodeIndex, _ writer: NodeIndex) -> Pair {
        Pair(reader: readers.resolve(reader), writer: writers.resolve(writer), isSwapped: pair.isSwapped)
    }

    private mutating func compareLimit<Limit: Comparable & CustomStringConvertible>(
        _ keyword: String, isUpper: Bool, _ reader: Limit?, _ writer: Limit?
    ) {
        guard let reader else { return }
        guard let writer else { return report(.keywordAdded(keyword, value: excerpt(reader.description.utf8))) }
        if isUpper ? reader < writer : reader > writer {
            report(
                .limitTightened(
                    keyword, isUpper: isUpper, excerpt(reader.description.utf8), excerpt(writer.description.utf8)))
        }
    }

    private mutating func compare(_ reader: NumberKeywords, _ writer: NumberKeywords) {
        for (bound, limit) in reader.bounds where comparison.spend(limit.digits.utf8.count) {
            compareLimit(
                bound.rawValue, isUpper: bound.isUpper, limit, writer.bounds.first { $0.bound == bound }?.limit)
        }
        guard let read = reader.multipleOf else { return }
        guard let written = writer.multipleOf else {
            return report(.keywordAdded("multipleOf", value: "\(read.value)"))
        }
        if !read.divides(written.value) { report(.divisorChanged(read, written)) }
    }

    private mutating func compare(_ reader: StringKeywords, _ writer: StringKeywords) {
        compare(reader.length, writer.length, suffix: "Length")
        guard let read = reader.pattern?.source, comparison.spend(read.count) else { return }
        guard let written = writer.pattern?.source else { return report(.keywordAdded("pattern", value: quoted(read))) }
        if read != written { report(.patternChanged(quoted(read), quoted(written))) }
    }

    private mutating func compare(_ reader: ByteTable<String>, _ writer: ByteTable<String>) {
        guard comparison.spend(writer.size) else { return }
        let unknown = writer.values.indices.filter { reader[writer.key(at: $0)] == nil }.map { writer.values[$0] }
        let isSubset = reader.values.count + unknown.count == writer.values.count
        if !unknown.isEmpty { report(.valuesMissing(listed(unknown), isSubset: isSubset)) }
    }
}
