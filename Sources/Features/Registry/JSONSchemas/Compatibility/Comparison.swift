import MartletSchemaCore

/// A subschema that reads, and one that writes.
struct Pair: Hashable {
    let reader: NodeIndex
    let writer: NodeIndex
    /// Within `not` the schemas swap their roles: `reader` is then a part of the writer's schema.
    var isSwapped = false
}

/// Decides which pairs of subschemas are compatible, and explains those that are not.
///
/// Recursive schemas make pairs depend on each other in circles, so this computes a greatest fixed point: a pair counts
/// as compatible until `Rules` refute it, and then the pairs that relied on it are examined again.
final class Comparison {
    static let maximumIncompatibilities = 100
    /// A step is about the work of looking at one byte of a name.
    private static let maximumSteps = 20_000_000
    private static let stepsPerPair = 32
    /// Deeper pairs wait in `pending`, which keeps the stack small.
    private static let maximumDepth = 24

    let reader: Shapes
    let writer: Shapes
    /// For each pair that counts as compatible, the pairs that rely on that.
    private var dependents: [Pair: [Pair]] = [:]
    private var refuted: Set<Pair> = []
    private var pending: [Pair] = []
    private var depth = 0
    private var remainingSteps = Comparison.maximumSteps

    init(reader: SchemaGraph, writer: SchemaGraph) {
        self.reader = Shapes(reader)
        self.writer = Shapes(writer)
    }

    func incompatibilities() -> [Incompatibility] {
        let root = Pair(reader: reader.resolve(SchemaGraph.root), writer: writer.resolve(SchemaGraph.root))
        dependents[root] = []
        pending = [root]
        while !pending.isEmpty, remainingSteps >= 0 {
            var examined: Set<Pair> = []
            for pair in exchange(&pending, with: []) where examined.insert(pair).inserted { examine(pair) }
        }
        let found = refuted.contains(root) ? explain(root) : []
        return remainingSteps >= 0 ? found : [Violation.tooComplex.incompatibility(at: "$")]
    }

    /// Whether the work may be done. After the first refusal no result counts.
    func spend(_ steps: Int) -> Bool {
        if remainingSteps >= 0 { remainingSteps -= steps }
        return remainingSteps >= 0
    }

    /// Whether `pair` counts as compatible so far. If that changes, `dependent` is examined again.
    func holds(_ pair: Pair, for dependent: Pair) -> Bool {
        guard spend(Comparison.stepsPerPair), !refuted.contains(pair) else { return false }
        if dependents[pair] == nil {
            dependents[pair] = []
            if depth < Comparison.maximumDepth { examine(pair) } else { pending.append(pair) }
        }
        dependents[pair]?.append(dependent)
        return !refuted.contains(pair)
    }

    private func examine(_ pair: Pair) {
        guard !refuted.contains(pair) else { return }
        depth += 1
        defer { depth -= 1 }
        var rules = Rules(pair, in: self, isExplaining: false)
        rules.apply()
        guard rules.isRefuted else { return }
        refuted.insert(pair)
        pending += dependents.removeValue(forKey: pair) ?? []
    }

    /// Walks the refuted pairs breadth first, so that a shared definition is explained once, at its shortest path.
    private func explain(_ root: Pair) -> [Incompatibility] {
        var found: [Incompatibility] = []
        var visited: Set = [root]
        var queue: [(pair: Pair, parent: Int?, step: PathStep)] = [(root, nil, .here)]
        var position = 0
        while position < queue.count, found.count < Comparison.maximumIncompatibilities {
            var rules = Rules(queue[position].pair, in: self, isExplaining: true)
            rules.apply()
            for (violation, step) in rules.violations {
                let steps = sequence(first: position) { queue[$0].parent }.map { queue[$0].step }.reversed() + [step]
                found.append(violation.incompatibility(at: PathStep.path(steps)))
            }
            for (pair, step) in rules.causes where visited.insert(pair).inserted {
                queue.append((pair, position, step))
            }
            position += 1
        }
        return Array(found.prefix(Comparison.maximumIncompatibilities))
    }
}
