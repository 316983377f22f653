import MartletSchemaCore
import MartletTextFormats

/// Writes a schema as Java's `Schema.toString` does. A named type is defined where it is first used.
struct SchemaWriter {
    private static let tooDeep = SchemaError(
        "the schema is nested more than \(Limits.jsonDepth) deep when each type is defined where it is first used")

    private let graph: TypeGraph
    private let normalizes: Bool
    /// The types that are written as names from here on.
    private var known: Set<TypeID>
    /// The names whose definitions a parser of the text has read to their ends.
    private var defined: Set<FullName>
    /// Why the text cannot be read back as the same schema. Normalizing has no effect on this.
    private(set) var problem: SchemaError?

    init(_ graph: TypeGraph, normalizes: Bool, resolves: Bool = false) {
        self.graph = graph
        self.normalizes = normalizes
        known = resolves ? [] : graph.referenced
        defined = resolves ? [] : graph.imported
    }

    mutating func text() -> String {
        let json = type(graph.root, in: ExactString(""), depth: 1)
        if json.depth > Limits.jsonDepth { problem = Self.tooDeep }
        return json.description
    }

    private mutating func type(_ id: TypeID, in enclosing: ExactString, depth: Int) -> JSON {
        guard depth <= Limits.jsonDepth else {
            problem = Self.tooDeep
            return .null
        }
        let type = graph[id]
        if type.naming != nil, !known.insert(id).inserted { return reference(to: type.name, in: enclosing) }
        var members = heading(of: type, in: enclosing)
        switch type.shape {
        case .union(let union): return .array(union.branches.map { self.type($0, in: enclosing, depth: depth + 1) })
        case .primitive(let kind): if type.properties.isEmpty { return .string(kind.rawValue) }
        case .array(let item): members.add("items", self.type(item, in: enclosing, depth: depth + 1))
        case .map(let item): members.add("values", self.type(item, in: enclosing, depth: depth + 1))
        case .fixed(let size): members.add("size", .integer(size))
        case .enumeration(let enumeration):
            members.add("symbols", .array(enumeration.symbols.map { .string($0.description) }))
            members.add("default", enumeration.defaultSymbol.map(JSON.string))
        case .record(let record):
            members.add("fields", .array(record.fields.map { field($0, in: type.name.namespace, depth: depth + 2) }))
        }
        members += properties(of: type)
        if let naming = type.naming {
            members.add("aliases", aliases(naming.aliases) { $0.relative(to: naming.name.namespace) })
            defined.insert(naming.name)
        }
        return .object(members)
    }

    private func heading(of type: AvroType, in enclosing: ExactString) -> [JSON.Member] {
        let isError = if case .record(let record) = type.shape { record.isError && !normalizes } else { false }
        var members = [JSON.Member("type", .string(isError ? "error" : type.kind.rawValue))]
        guard let naming = type.naming else { return members }
        members.add("name", .string(naming.name.simple.description))
        if naming.name.namespace != enclosing { members.add("namespace", .string(naming.name.namespace.description)) }
        if let doc = naming.doc, !(normalizes && doc.isEmpty) { members.add("doc", .string(doc)) }
        return members
    }

    private mutating func field(_ field: Field, in namespace: ExactString, depth: Int) -> JSON {
        var members = [JSON.Member("name", .string(field.name.description))]
        members.add("type", type(field.type, in: namespace, depth: depth + 1))
        members.add("doc", field.doc.map(JSON.string))
        members.add("default", normalizes ? graph.normalizedDefault(of: field) : field.defaultValue)
        if field.order != .ascending { members.add("order", .string(field.order.rawValue)) }
        members.add("aliases", aliases(field.aliases, \.description))
        return .object(members + (normalizes ? field.properties.sortedByName : field.properties))
    }

    /// A name without a dot can mean a type in the enclosing namespace or one in the null namespace.
    private mutating func reference(to name: FullName, in enclosing: ExactString) -> JSON {
        let text = name.relative(to: enclosing)
        let local = FullName(text, in: enclosing)
        if [local, FullName(text)].first(where: defined.contains) ?? local != name {
            problem = SchemaError("the name \(text) is ambiguous inside \(enclosing): give every type a namespace")
        }
        return .string(text)
    }

    private func aliases<Name: Comparable>(_ names: [Name], _ text: (Name) -> String) -> JSON? {
        names.isEmpty ? nil : .array((normalizes ? names.sorted() : names).map { .string(text($0)) })
    }

    private func properties(of type: AvroType) -> [JSON.Member] {
        let all = normalizes ? type.properties.sortedByName : type.properties
        var leading = hasConfluentLogicalType(type) ? ["logicalType"] : []
        if normalizes, let logicalType = type.logicalType { leading = logicalType.attributes }
        return all.filter { leading.contains($0.name) } + all.filter { !leading.contains($0.name) }
    }

    /// Confluent adds two logical types to Avro's. Their names come first even in the canonical text.
    private func hasConfluentLogicalType(_ type: AvroType) -> Bool {
        switch (JSON.object(type.properties)["logicalType"]?.stringValue, type.shape) {
        case ("map", .array(let item)): graph[item].fields.lazy.map(\.name.description).elementsEqual(["key", "value"])
        case ("variant", .record(let record)):
            record.fields.count == 2
                && record.fields.allSatisfy {
                    ["metadata", "value"].contains($0.name.description) && graph[$0.type].kind == .bytes
                }
        default: false
        }
    }
}

extension [JSON.Member] {
    fileprivate mutating func add(_ name: String, _ value: JSON?) {
        if let value { append(JSON.Member(name, value)) }
    }
}
