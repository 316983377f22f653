import MartletSchemaCore

/// Subschemas that all apply to one value, with their keywords by type.
struct Conjunction {
    /// Subschemas that together are one way to satisfy `anyOf`, `oneOf` or `if`.
    typealias Alternative = [NodeIndex]

    /// Of the branches of one combination, only so many are tried.
    private static let maximumAlternatives = 32

    private(set) var nodes: Set<NodeIndex> = []
    /// The types that all nodes allow. `number` comes with `integer`.
    private(set) var types: Types = [.null, .boolean, .integer, .number, .string, .array, .object]
    private(set) var hints: [SampleHints] = []
    private(set) var numbers: [NumberKeywords] = []
    private(set) var strings: [StringKeywords] = []
    private(set) var arrays: [ArrayKeywords] = []
    private(set) var objects: [ObjectKeywords] = []
    /// The nodes that `arrays` and `objects` come from.
    private(set) var containerNodes: Set<NodeIndex> = []
    /// For each combination that is still undecided, its alternatives in the order in which they are to be tried.
    var openChoices: [[Alternative]] = []

    /// The allowed types. Those that the keywords speak of come first, and null comes last.
    var typesByPreference: [Types] {
        var described: Types = []
        if !objects.isEmpty { described.insert(.object) }
        if !arrays.isEmpty { described.insert(.array) }
        if !strings.isEmpty { described.insert(.string) }
        if !numbers.isEmpty { described.insert(.integer) }
        let order: [Types] = [.string, .integer, .boolean, .object, .array, .null]
        let allowed = order.filter { types.contains($0) }
        return allowed.filter { described.contains($0) } + allowed.filter { !described.contains($0) }
    }

    /// Adds subschemas, with all that they demand by `$ref` and `allOf`.
    mutating func add(_ subschemas: [NodeIndex], of graph: SchemaGraph, budget: inout SampleBudget) {
        var pending = Array(subschemas.reversed())
        while let index = pending.popLast(), budget.spend() {
            guard nodes.insert(index).inserted else { continue }
            let node = graph.nodes[index]
            if let allowed = node.types {
                types.formIntersection(allowed.contains(.number) ? allowed.union(.integer) : allowed)
            }
            if let own = graph.sampleHints[index] { hints.append(own) }
            for constraint in node.constraints {
                let demanded = add(constraint, at: index, of: graph)
                budget.spend(demanded.count)
                pending += demanded.reversed()
            }
        }
    }

    /// Returns the subschemas that the constraint demands. A negation is left to the validation of the candidates.
    private mutating func add(_ constraint: Constraint, at index: NodeIndex, of graph: SchemaGraph) -> [NodeIndex] {
        switch constraint {
        case .reference(let target), .dynamicReference(_, let target): return [target]
        case .combination(.allOf, _, let branches): return branches
        case .combination(_, _, let branches):
            let tried = branches.prefix(Self.maximumAlternatives)
            let nulls = tried.filter { graph.nodes[$0].types == .null }
            let others = tried.filter { graph.nodes[$0].types != .null }
            openChoices.append((others + nulls).map { [$0] })
        case .conditional(let condition, let then, let otherwise):
            openChoices.append([[condition, then].compactMap(\.self), [otherwise].compactMap(\.self)])
        case .number(let keywords): numbers.append(keywords)
        case .string(let keywords): strings.append(keywords)
        case .array(let keywords):
            arrays.append(keywords)
            containerNodes.insert(index)
        case .object(let keywords):
            objects.append(keywords)
            containerNodes.insert(index)
        case .negation, .enumeration: break
        }
        return []
    }
}

extension [CountLimits] {
    /// The least count that all limits allow.
    var minimum: Int { compactMap(\.minimum).max() ?? 0 }
    /// The greatest count that all limits allow.
    var maximum: Int { compactMap(\.maximum).min() ?? .max }
}
