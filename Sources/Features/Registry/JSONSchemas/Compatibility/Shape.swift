/// A subschema as the rules of compatibility see it: as exactly one thing. A list of types is an `anyOf`, and keywords
/// of several kinds side by side, such as `type` and `enum`, are an `allOf`.
indirect enum Shape {
    case anything, nothing, null, boolean, conditional
    case number(NumberKeywords, isInteger: Bool)
    case string(StringKeywords)
    case array(ArrayKeywords)
    case object(ObjectKeywords)
    case enumeration(ByteTable<String>)
    case negation(NodeIndex)
    case combination(Combination)

    struct Combination {
        let combinator: Combinator
        let branches: [NodeIndex]

        /// Whether a value fits every branch.
        var isIntersection: Bool { combinator == .allOf || branches.count == 1 }
        /// Whether it is enough for a value to fit one branch.
        var isUnion: Bool { combinator != .allOf || branches.count == 1 }
    }

    /// What it is, in words.
    var kind: String {
        switch self {
        case .anything: "any value"
        case .nothing: "no value"
        case .null: "null"
        case .boolean: "a boolean"
        case .conditional: "an \"if\""
        case .number: "a number"
        case .string: "a string"
        case .array: "an array"
        case .object: "an object"
        case .enumeration: "an \"enum\""
        case .negation: "a \"not\""
        case .combination: "a combination of schemas"
        }
    }
}

/// The shapes of a schema's nodes, under the same indexes, followed by those of the parts into which nodes are split.
final class Shapes {
    private let nodes: [Node]
    private var shapes: [Shape]
    /// Where the shape of each node is. It differs from the node's index for a `$ref`, and may be a `$ref` again.
    private var targets: [NodeIndex]

    init(_ graph: SchemaGraph) {
        nodes = graph.nodes
        shapes = Array(repeating: .anything, count: nodes.count)
        targets = Array(nodes.indices)
        for (index, node) in nodes.enumerated() {
            let references = node.constraints.compactMap(Shapes.target)
            let parts = parts(of: node)
            if parts.count + references.count > 1 {
                let branches = references + parts.map(add)
                shapes[index] = .combination(.init(combinator: .allOf, branches: branches))
            } else {
                shapes[index] = parts.first ?? .anything
                targets[index] = references.first ?? index
            }
        }
    }

    subscript(index: NodeIndex) -> Shape { shapes[resolve(index)] }

    /// Follows references, and shortens the chain for the next time. The compiler has refused cycles.
    func resolve(_ start: NodeIndex) -> NodeIndex {
        var index = start
        while index < targets.count, targets[index] != index {
            targets[index] = targets[targets[index]]
            index = targets[index]
        }
        return index
    }

    func allowsAnything(_ index: NodeIndex) -> Bool { if case .anything = self[index] { true } else { false } }

    func allowsNothing(_ index: NodeIndex) -> Bool { if case .nothing = self[index] { true } else { false } }

    func hasDefault(_ index: NodeIndex) -> Bool { nodes[index].hasDefault }

    func isConnectBytes(_ index: NodeIndex) -> Bool { index < nodes.count && nodes[index].isConnectBytes }

    /// What a shape allows, in a few words.
    func summary(_ index: NodeIndex, isNested: Bool = false) -> String {
        switch self[index] {
        case .number(_, isInteger: true): return "an integer"
        case .enumeration(let table): return (table.values.count == 1 ? "" : "one of ") + listed(table.values)
        case .combination(let combination) where !isNested && (1...5).contains(combination.branches.count):
            let branches = combination.branches.map { summary($0, isNested: true) }
            return branches.joined(separator: combination.isUnion ? " or " : " that is also ")
        case let shape: return shape.kind
        }
    }

    private func add(_ shape: Shape) -> NodeIndex {
        shapes.append(shape)
        return shapes.count - 1
    }

    private static func target(_ constraint: Constraint) -> NodeIndex? {
        switch constraint {
        case .reference(let target), .dynamicReference(_, let target): target
        default: nil
        }
    }

    private func parts(of node: Node) -> [Shape] {
        var typed: [Shape] = []
        var general: [Shape] = []
        for constraint in node.constraints {
            switch constraint {
            case .reference, .dynamicReference: break
            case .negation(let negated): general.append(.negation(negated))
            case .enumeration(let table): general.append(.enumeration(table))
            case .combination(let combinator, _, let distinct):
                general.append(.combination(.init(combinator: combinator, branches: distinct)))
            case .conditional: general.append(.conditional)
            case .number(let keywords): typed.append(.number(keywords, isInteger: false))
            case .string(let keywords): typed.append(.string(keywords))
            case .array(let keywords): typed.append(.array(keywords))
            case .object(let keywords): typed.append(.object(keywords))
            }
        }
        guard let types = node.types else { return typed + general }
        let alternatives = Types.named.map(\.type).filter(types.contains).map { Shapes.shape(of: $0, among: typed) }
        guard alternatives.count > 1 else { return [alternatives.first ?? .nothing] + general }
        return [.combination(.init(combinator: .anyOf, branches: alternatives.map(add)))] + general
    }

    private static func shape(of type: Types, among typed: [Shape]) -> Shape {
        for shape in typed {
            switch (type, shape) {
            case (.integer, .number(let keywords, _)): return .number(keywords, isInteger: true)
            case (.number, .number), (.string, .string), (.array, .array), (.object, .object): return shape
            default: continue
            }
        }
        return switch type {
        case .null: .null
        case .boolean: .boolean
        case .string: .string(StringKeywords())
        case .array: .array(ArrayKeywords())
        case .object: .object(ObjectKeywords())
        default: .number(NumberKeywords(), isInteger: type == .integer)
        }
    }
}
