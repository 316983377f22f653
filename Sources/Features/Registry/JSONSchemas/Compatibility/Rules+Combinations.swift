extension Rules {
    /// For shapes of different kinds: one of the reader's branches must accept one of the writer's.
    mutating func requireAny(_ read: [NodeIndex], _ written: [NodeIndex]) {
        guard comparison.spend(read.count + written.count) else { return }
        if read.contains(where: { reader in written.contains { holds(reader, $0) } }) { return }
        // Kafka Connect has written its decimals under several types.
        if readers.isConnectBytes(pair.reader), writers.isConnectBytes(pair.writer) { return }
        reportWithSummaries(Violation.typeChanged)
        explainCounterparts(read, written)
    }

    mutating func compare(_ reader: Shape.Combination, _ writer: Shape.Combination) {
        let readCount = reader.branches.count
        let writtenCount = writer.branches.count
        let isComparable =
            reader.combinator == writer.combinator || reader.combinator == .anyOf
            || writtenCount == 1 && reader.isUnion || readCount == 1 && writer.isIntersection
        guard isComparable else { return report(.combinatorChanged(reader.combinator, writer.combinator)) }
        guard comparison.spend(readCount + writtenCount) else { return }

        let matching = Matching(leftCount: writtenCount, rightCount: readCount, spend: comparison.spend) {
            holds(reader.branches[$1], writer.branches[$0])
        }
        let written = matching.unmatchedLeft.map { writer.branches[$0] }
        let read = matching.unmatchedRight.map { reader.branches[$0] }
        let readers = readers
        let writers = writers
        if readCount > writtenCount, reader.combinator == .allOf {
            report(.conditionsAdded(listed(read.map { readers.summary($0) })))
        }
        if readCount < writtenCount, writer.combinator != .allOf {
            report(.alternativesMissing(listed(written.map { writers.summary($0) })))
        }
        if !read.isEmpty, !written.isEmpty {
            report(
                .branchesChanged(listed(read.map { readers.summary($0) }), listed(written.map { writers.summary($0) })))
            explainCounterparts(read, written)
        }
    }

    private mutating func reportWithSummaries(_ violation: (String, String) -> Violation) {
        let readers = readers
        let writers = writers
        let pair = pair
        report(violation(readers.summary(pair.reader), writers.summary(pair.writer)))
    }

    /// If each side has one branch of a kind left over, the two are versions of each other, and their differences are
    /// what a person has to fix.
    private mutating func explainCounterparts(_ read: [NodeIndex], _ written: [NodeIndex]) {
        guard isExplaining else { return }
        let readByKind = Dictionary(grouping: read) { readers[$0].kind }
        let writtenByKind = Dictionary(grouping: written) { writers[$0].kind }
        for writer in written where writtenByKind[writers[writer].kind]?.count == 1 {
            if let candidates = readByKind[writers[writer].kind], candidates.count == 1 {
                require(candidates[0], writer)
            }
        }
    }
}
