import MartletSchemaCore
import MartletTextFormats

/// Makes a value of a schema in readable JSON.
///
/// A record has no value within itself. So a recursive type ends at its first repetition, where a union takes another
/// branch, and an array or a map stays empty.
struct Sampler {
    /// The logical type `big-decimal` for 0: the unscaled value as bytes with their length, then the scale.
    private static let bigDecimalZero: [UInt8] = [2, 0, 0]

    private let graph: TypeGraph
    private let extent: SampleExtent
    private var budget = SampleBudget()
    private var branchBudget = Budget()
    /// The records, arrays and maps around the value that is being made.
    private var path: [TypeID] = []

    init(_ graph: TypeGraph, extent: SampleExtent) {
        self.graph = graph
        self.extent = extent
    }

    /// Returns nil if no value was found within the limits.
    mutating func sample() -> JSON? {
        let value = value(of: graph.root)
        return budget.isExhausted ? nil : value
    }

    private mutating func value(of id: TypeID) -> JSON? {
        let type = graph[id]
        let size = type.size ?? 0
        guard size <= SchemaSample.maximumBytes, budget.spend(size) else { return nil }
        switch type.shape {
        case .union(let union): return value(of: union)
        case .record, .array, .map: return container(id)
        case .enumeration(let enumeration):
            guard let symbol = enumeration.symbols.first?.description, budget.spend(symbol.utf8.count) else {
                return nil
            }
            return .string(symbol)
        case .primitive, .fixed: return Self.logicalValue(of: type) ?? Self.plainValue(of: type)
        }
    }

    private mutating func container(_ id: TypeID) -> JSON? {
        guard path.count < SchemaSample.maximumDepth, !path.contains(id) else { return nil }
        path.append(id)
        defer { path.removeLast() }
        switch graph[id].shape {
        case .array(let item): return .array(items(of: item))
        case .map(let item): return .object(items(of: item).map { JSON.Member(SampleValue.mapKey, $0) })
        default: return record(with: graph[id].fields)
        }
    }

    /// Returns one item or none.
    private mutating func items(of id: TypeID) -> [JSON] {
        guard extent == .full, let item = value(of: id) else { return [] }
        return [item]
    }

    private mutating func record(with fields: [Field]) -> JSON? {
        guard budget.spend(fields.count) else { return nil }
        var members: [JSON.Member] = []
        for field in fields where extent == .full || field.defaultValue == nil {
            let name = field.name.description
            guard budget.spend(name.utf8.count), let value = value(of: field.type) else { return nil }
            members.append(JSON.Member(name, value))
        }
        return .object(members)
    }

    private mutating func value(of union: Union) -> JSON? {
        let hasNull = union.firstOfEachKind.contains { graph[$0].kind == .null }
        if hasNull, extent == .minimal { return .null }
        for (index, branch) in union.branches.enumerated() where graph[branch].kind != .null {
            guard !budget.isExhausted else { return nil }
            guard let value = value(of: branch) else { continue }
            // The encoder may take a bare value for another branch, such as a record with the same field names.
            let chooser = BranchChooser(graph: graph, union: union, notation: .readable)
            let choice = try? chooser.choose(for: value, &branchBudget)
            if let choice, choice.index == index, choice.unwrapped == nil { return value }
            return .object([JSON.Member(graph[branch].name.description, value)])
        }
        return hasNull ? JSON.null : nil
    }

    private static func logicalValue(of type: AvroType) -> JSON? {
        let zeros = type.size.map { [UInt8](repeating: 0, count: $0) }
        switch type.logicalType {
        case .temporal(let format): return type.readable(number(in: format), .readable)
        case .uuid: return .string(SampleValue.uuid)
        case .decimal(let format) where format.isReadable: return (try? format.text(of: [0])).map(JSON.string)
        case .decimal: return JSON(latin1: zeros ?? [0])
        case .opaque: return JSON(latin1: zeros ?? bigDecimalZero)
        case nil: return nil
        }
    }

    /// Returns noon of the samples' day, or as much of that as the format has.
    private static func number(in format: TemporalFormat) -> Int {
        switch format {
        case .date: SampleValue.daysSince1970
        case .time(let unit): unit.perDay / 2
        case .timestamp(let unit, _): SampleValue.daysSince1970 * unit.perDay + unit.perDay / 2
        }
    }

    private static func plainValue(of type: AvroType) -> JSON {
        switch type.kind {
        case .boolean: .bool(true)
        case .int, .long: .integer(1)
        case .float, .double: .number("1.5")
        case .string, .bytes: .string(SampleValue.text)
        case .fixed: .string(String(repeating: "x", count: type.size ?? 0))
        default: .null
        }
    }
}
