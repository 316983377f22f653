import MartletSchemaCore
import MartletTextFormats

/// Turns the subschemas that the root can reach into nodes. A queue takes the place of recursion.
final class Compiler {
    private static let maximumNodes = 200_000

    let patterns = PatternCompiler()
    private let catalog: Catalog
    private var graph = SchemaGraph()
    /// The source of each node, including those that are not compiled yet.
    private var locations: [Location] = []
    private var anchorNumbers: [[UInt8]: Int] = [:]
    private var textNumbers: [[UInt8]: Int] = [:]
    private var textNumbersByLocation: [ObjectIdentifier: Int] = [:]

    init(_ document: JSON, dependencies: [SchemaDependency]) throws(SchemaError) {
        catalog = try Catalog(document, dependencies: dependencies)
    }

    func compile() throws(SchemaError) -> SchemaGraph {
        _ = node(for: catalog.root)
        while graph.nodes.count < locations.count {
            guard locations.count <= Compiler.maximumNodes else {
                throw SchemaError("the schema has more than \(Compiler.maximumNodes) subschemas")
            }
            let location = locations[graph.nodes.count]
            let node = try compile(location)
            graph.sampleHints[graph.nodes.count] = SampleHints(location.value)
            graph.nodes.append(node)
        }
        try refuseEndlessLoops()
        return graph
    }

    /// The index that a subschema has or will have.
    private func node(for schema: Location) -> NodeIndex {
        if let node = schema.node { return node }
        schema.node = locations.count
        locations.append(schema)
        return locations.count - 1
    }

    private func compile(_ schema: Location) throws(SchemaError) -> Node {
        if let accepts = schema.value.boolValue { return Node(types: accepts ? nil : []) }
        guard schema.value.members != nil else { throw schema.error("must be an object, true or false") }
        let resource = catalog.resource(around: schema)
        let draft = resource.draft
        var node = Node(dynamicScope: dynamicScope(of: resource), hasDefault: schema["default"] != nil)
        if let reference = schema["$ref"] {
            node.constraints = [.reference(self.node(for: try catalog.target(of: reference)))]
            if draft <= .draft7 { return node }
        }
        if draft >= .draft2019 {
            if let reference = schema[draft == .draft2019 ? "$recursiveRef" : "$dynamicRef"] {
                node.constraints.append(try dynamicReference(reference))
            }
            for definition in try schema["$defs"]?.members() ?? [] { _ = self.node(for: definition) }
            node.hasUnevaluatedKeyword = schema["unevaluatedItems"] != nil || schema["unevaluatedProperties"] != nil
        }
        for annotation in ["title", "description"] { _ = try schema[annotation]?.string() }
        node.isConnectBytes = schema["connect.type"]?.value == .string("bytes")
        node.types = try schema["type"].map(types)
        if let values = try schema["enum"]?.items() { node.constraints.append(try enumeration(values)) }
        if draft >= .draft6, let value = schema["const"] { node.constraints.append(try enumeration([value])) }
        node.constraints += try applicators(schema, draft)
        node.constraints += try KeywordReader(schema: schema, draft: draft, patterns: patterns, node: self.node)
            .constraints()
        return node
    }

    private func types(_ keyword: Location) throws(SchemaError) -> Types {
        var types: Types = []
        for entry in keyword.value.elements == nil ? [keyword] : keyword.children {
            guard let known = Types.named.first(where: { $0.name == entry.value.stringValue }) else {
                throw entry.error("must be one of \(listed(Types.named.map { quoted($0.name.utf8) }))")
            }
            types.insert(known.type)
        }
        return types
    }

    private func enumeration(_ values: [Location]) throws(SchemaError) -> Constraint {
        var texts: [[UInt8]: String] = [:]
        for location in values {
            let text = location.value.serialized
            var fingerprint: [UInt8] = []
            do { try Instance(text).appendFingerprint(of: Instance.root, to: &fingerprint) } catch {
                throw location.error("is not a possible value: \(error)")
            }
            texts[fingerprint] = excerpt(text)
        }
        return .enumeration(ByteTable(texts))
    }

    private func applicators(_ schema: Location, _ draft: Draft) throws(SchemaError) -> [Constraint] {
        var constraints: [Constraint] = []
        for combinator in Combinator.allCases {
            guard let branches = try schema[combinator.rawValue]?.items() else { continue }
            var seen: Set<Int> = []
            let distinct = branches.filter { seen.insert(textNumber(of: $0)).inserted }
            constraints.append(.combination(combinator, branches: branches.map(node), distinct: distinct.map(node)))
        }
        if let negated = schema["not"] { constraints.append(.negation(node(for: negated))) }
        if draft >= .draft7, let condition = schema["if"].map(node) {
            constraints.append(
                .conditional(if: condition, then: schema["then"].map(node), else: schema["else"].map(node)))
        }
        return constraints
    }

    /// A number that is the same for values with the same normalized text. Each value is read only once.
    private func textNumber(of location: Location) -> Int {
        if let known = textNumbersByLocation[ObjectIdentifier(location)] { return known }
        var key = location.children.isEmpty ? location.value.serialized : [location.value.members == nil ? 0 : 1]
        for child in location.children.sorted(by: { $0.name.lexicographicallyPrecedes($1.name) }) {
            key.appendJSON(child.name)
            key += String(textNumber(of: child)).utf8
        }
        let number = textNumbers.intern(key)
        textNumbersByLocation[ObjectIdentifier(location)] = number
        return number
    }

    /// A dynamic reference is an ordinary one unless its initial target is a dynamic anchor (2020-12 Core, 8.2.3.2).
    private func dynamicReference(_ keyword: Location) throws(SchemaError) -> Constraint {
        let target = try catalog.target(of: keyword)
        let name = URI.fragment(of: try keyword.string())
        guard catalog.resource(around: target).dynamicAnchors[name] === target else {
            return .reference(node(for: target))
        }
        return .dynamicReference(anchor: anchorNumbers.intern(name), fallback: node(for: target))
    }

    private func dynamicScope(of resource: Resource) -> Int? {
        if resource.dynamicScope == nil, !resource.dynamicAnchors.isEmpty {
            var anchors: [Int: NodeIndex] = [:]
            for (name, schema) in resource.dynamicAnchors.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
                anchors[anchorNumbers.intern(name)] = node(for: schema)
            }
            resource.dynamicScope = graph.dynamicAnchors.count
            graph.dynamicAnchors.append(anchors)
        }
        return resource.dynamicScope
    }

    /// Searches depth first for a cycle of subschemas that all apply to the same value.
    private func refuseEndlessLoops() throws(SchemaError) {
        var unexplored = graph.nodes.map { $0.constraints.flatMap(\.inPlaceSubschemas) }
        var isOnPath = [Bool](repeating: false, count: unexplored.count)
        for start in 0..<unexplored.count {
            var path = [start]
            while let node = path.last {
                isOnPath[node] = true
                guard let next = unexplored[node].popLast() else {
                    isOnPath[path.removeLast()] = false
                    continue
                }
                guard !isOnPath[next] else {
                    throw locations[next].error(
                        "refers back to itself without descending into the value, so validation would never end"
                    )
                }
                path.append(next)
            }
        }
    }
}

extension [[UInt8]: Int] {
    /// Numbers keys in the order in which they first come.
    fileprivate mutating func intern(_ key: Key) -> Int {
        let number = self[key] ?? count
        self[key] = number
        return number
    }
}
