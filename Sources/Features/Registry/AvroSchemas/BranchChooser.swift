import MartletTextFormats

/// Decides which branch of a union a JSON value means. The decoder asks too, to learn whether a wrapper is needed.
///
/// Only the outermost level of the value counts: trying whole branches would take exponential time in nested unions.
struct BranchChooser {
    struct Choice {
        let index: Int
        /// The content, if the value is a wrapper such as `{"int": 1}`.
        var unwrapped: JSON?
    }

    let graph: TypeGraph
    let union: Union
    let notation: Notation

    func choose(for value: JSON, _ budget: inout Budget) throws(ValueError) -> Choice? {
        if let choice = wrapper(value), let content = choice.unwrapped, try fits(content, choice.index, &budget) {
            return choice
        }
        var best: (index: Int, rank: Int)?
        for index in union.branches.indices where try fits(value, index, &budget) {
            let rank = rank(of: graph[union.branches[index]])
            if rank == 0 { return Choice(index: index) }
            if rank < best?.rank ?? .max { best = (index, rank) }
        }
        return best.map { Choice(index: $0.index) }
    }

    /// The branch that was evidently meant by a value that fits none, and that can tell best what is wrong.
    func intended(by value: JSON) -> Choice? {
        let others = union.branches.indices.filter { graph[union.branches[$0]].kind != .null }
        return wrapper(value) ?? (others.count == 1 ? Choice(index: others[0]) : nil)
    }

    private func wrapper(_ value: JSON) -> Choice? {
        guard notation == .readable, let members = value.members, members.count == 1 else { return nil }
        return union.positions[FullName(members[0].name)].map { Choice(index: $0, unwrapped: members[0].value) }
    }

    /// Types that round, or that take nearly anything, come after the others. A default takes the first that fits.
    private func rank(of type: AvroType) -> Int {
        guard notation != .fieldDefault else { return 0 }
        return switch type.kind {
        case .double, .map, .bytes: 1
        case .float: 2
        default: 0
        }
    }

    private func fits(_ value: JSON, _ index: Int, _ budget: inout Budget) throws(ValueError) -> Bool {
        guard budget.spend(on: ExactString(value.stringValue ?? value.numberText ?? "")) else { throw .tooLarge }
        let type = graph[union.branches[index]]
        switch (type.shape, value) {
        case (.array, .array), (.map, .object): return true
        case (.record(let record), .object(let members)):
            var given: Set<Int> = []
            for name in members.lazy.map({ ExactString($0.name) }) {
                guard budget.spend(on: name) else { throw .tooLarge }
                if let position = record.positions[name] {
                    given.insert(position)
                } else if notation != .fieldDefault {
                    return false
                }
            }
            guard budget.spend(record.fields.count) else { throw .tooLarge }
            return record.fields.indices.allSatisfy {
                given.contains($0) || graph.omitted(record.fields[$0], notation) != nil
            }
        default: return try type.scalar(from: value, notation, spending: &budget) != nil
        }
    }
}
