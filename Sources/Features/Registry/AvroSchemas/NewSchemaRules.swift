import MartletSchemaCore
import MartletTextFormats

/// The rules that Confluent's registry applies to new schemas only, because stored ones may be older than the rules.
struct NewSchemaRules {
    private let graph: TypeGraph
    private var budget = Budget()

    init(_ graph: TypeGraph) { self.graph = graph }

    mutating func check() throws(SchemaError) {
        for type in graph.types {
            guard let naming = type.naming else { continue }
            for name in Self.names(in: type, naming) {
                guard name.isIdentifier else {
                    throw SchemaError(
                        "\(naming.name): \"\(name)\" is no valid name: use letters, digits and '_', and no digit first")
                }
            }
            for field in type.fields {
                guard let value = field.defaultValue, try !hasFittingDefault(field, depth: 0) else { continue }
                throw SchemaError(
                    "\(naming.name.simple).\(field.name): the default \(value.excerpt) does not fit the type "
                        + graph.summary(of: field.type))
            }
        }
    }

    private static func names(in type: AvroType, _ naming: AvroType.Naming) -> [ExactString] {
        let parts = naming.name.description.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        var names = parts.map { ExactString(String(decoding: $0, as: UTF8.self)) }
        if case .enumeration(let enumeration) = type.shape { names += enumeration.symbols }
        return names + naming.aliases.map(\.simple) + type.fields.map(\.name)
    }

    private mutating func hasFittingDefault(_ field: Field, depth: Int) throws(SchemaError) -> Bool {
        guard let value = field.defaultValue else { return false }
        if graph[field.type].kind.isFloatingPoint, value.nonFiniteValue != nil { return true }
        return try fits(value, field.type, depth: depth)
    }

    /// As in Java, any string fits an enum or a fixed type, and a record's default may have further members.
    private mutating func fits(_ value: JSON, _ id: TypeID, depth: Int) throws(SchemaError) -> Bool {
        try require(depth < Limits.jsonDepth && budget.spend())
        switch (graph[id].shape, value) {
        case (.primitive(.null), .null), (.primitive(.boolean), .bool): break
        case (.primitive(.float), .number), (.primitive(.double), .number): break
        case (.primitive(.string), .string), (.primitive(.bytes), .string): break
        case (.enumeration, .string), (.fixed, .string): break
        case (.primitive(.int), _): return value.int32Value != nil
        case (.primitive(.long), _): return value.integerValue != nil
        case (.array(let item), .array(let elements)):
            for element in elements where try !fits(element, item, depth: depth + 1) { return false }
        case (.map(let item), .object(let members)):
            for member in members where try !fits(member.value, item, depth: depth + 1) { return false }
        case (.record(let record), .object(let members)): return try fit(members, record, depth: depth + 1)
        case (.union(let union), _):
            for branch in union.branches where try fits(value, branch, depth: depth + 1) { return true }
            return false
        default: return false
        }
        return true
    }

    private mutating func fit(_ members: [JSON.Member], _ record: Record, depth: Int) throws(SchemaError) -> Bool {
        for member in members { try require(budget.spend(on: ExactString(member.name))) }
        let values = members.byName
        for field in record.fields {
            try require(budget.spend(on: field.name))
            if let value = values[field.name] {
                guard try fits(value, field.type, depth: depth) else { return false }
            } else {
                guard try hasFittingDefault(field, depth: depth) else { return false }
            }
        }
        return true
    }

    private func require(_ isWithinLimits: Bool) throws(SchemaError) {
        guard isWithinLimits else { throw SchemaError("the defaults are too large or too deeply nested to be checked") }
    }
}
