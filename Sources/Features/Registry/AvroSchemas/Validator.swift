import MartletSchemaCore

/// Checks payloads in time linear in their size, and allocates only for an error.
///
/// Fields that take no bytes are left out, and a record with one other field is replaced by that field. So every
/// step reads a byte or leads to at least two steps that do, whatever the schema is.
struct Validator {
    private enum Step: Equatable {
        case skip(Int)
        case boolean, int, long, bytes, string
        case symbol(count: Int)
        case array(TypeID)
        case map(TypeID)
        /// The ranges are positions in `branches` and in `fields`.
        case union(Range<Int>)
        case record(Range<Int>)
        /// A record that always contains itself, or contains such a record.
        case endless
    }

    /// The step for each type.
    private var steps: [Step] = []
    private var branches: [TypeID] = []
    private var fields: [(type: TypeID, name: ExactString)] = []
    /// Nil if any payload is valid.
    private let root: TypeID?

    init(_ graph: TypeGraph) {
        root = graph.isBareBytes ? nil : graph.root
        steps = graph.types.map { step(for: $0) }
        for id in Self.recordsFromTheInside(graph) {
            let kept = graph[id].fields.filter { steps[$0.type] != .skip(0) }
            switch kept.count {
            case 0: steps[id] = .skip(0)
            case 1: steps[id] = steps[kept[0].type]
            default: steps[id] = .record(fields.add(kept.map { ($0.type, $0.name) }))
            }
        }
    }

    func validate(_ payload: UnsafeRawBufferPointer) throws(PayloadError) {
        guard let root else { return }
        var reader = BinaryReader(payload)
        do {
            try skip(root, &reader, depth: 0)
            try reader.finish()
        } catch {
            let field = error.steps.first.map { " in the field \($0)" } ?? ""
            throw PayloadError("at byte \(reader.position)\(field): \(error.problem)")
        }
    }

    private func skip(_ id: TypeID, _ reader: inout BinaryReader, depth: Int) throws(ValueError) {
        guard depth < Limits.payloadDepth else { throw .deeper(than: Limits.payloadDepth) }
        switch steps[id] {
        case .skip(let count): _ = try reader.readBytes(count)
        case .boolean: _ = try reader.boolean()
        case .int: _ = try reader.int()
        case .long: _ = try reader.long()
        case .bytes: _ = try reader.bytes()
        case .string: _ = try reader.string()
        case .symbol(let count): _ = try reader.index(below: count, of: "symbols")
        case .array(let item): try skipItems(item, haveKeys: false, &reader, depth: depth + 1)
        case .map(let item): try skipItems(item, haveKeys: true, &reader, depth: depth + 1)
        case .union(let range):
            let index = try reader.index(below: range.count, of: "branches")
            try skip(branches[range.lowerBound + index], &reader, depth: depth + 1)
        case .record(let range):
            for field in range {
                do { try skip(fields[field].type, &reader, depth: depth + 1) } catch {
                    throw error.steps.isEmpty ? error.inside(fields[field].name.description) : error
                }
            }
        case .endless: throw ValueError("a record of the schema always contains itself, so it has no values")
        }
    }

    private func skipItems(_ item: TypeID, haveKeys: Bool, _ reader: inout BinaryReader, depth: Int) throws(ValueError)
    {
        while let block = try reader.block() {
            if !haveKeys, case .skip(0) = steps[item] {
                try reader.countEmptyItems(block.count)
            } else {
                for _ in 0..<block.count {
                    if haveKeys { _ = try reader.string() }
                    try skip(item, &reader, depth: depth)
                }
            }
            try reader.finish(block)
        }
    }

    /// A record counts as endless until the steps of its fields are known.
    private mutating func step(for type: AvroType) -> Step {
        switch type.shape {
        case .primitive(.boolean): .boolean
        case .primitive(.int): .int
        case .primitive(.long): .long
        case .primitive(.float): .skip(4)
        case .primitive(.double): .skip(8)
        case .primitive(.bytes): .bytes
        case .primitive(.string): .string
        case .primitive: .skip(0)
        case .fixed(let size): .skip(size)
        case .enumeration(let enumeration): .symbol(count: enumeration.symbols.count)
        case .array(let item): .array(item)
        case .map(let item): .map(item)
        case .union(let union): .union(branches.add(union.branches))
        case .record: .endless
        }
    }

    /// Each record after those that are types of its fields (a topological sort), without the endless ones.
    private static func recordsFromTheInside(_ graph: TypeGraph) -> [TypeID] {
        let records = graph.types.indices.filter { graph[$0].kind == .record }
        var waitsFor = [Int](repeating: 0, count: graph.types.count)
        var containers = [[TypeID]](repeating: [], count: graph.types.count)
        for id in records {
            for field in graph[id].fields where graph[field.type].kind == .record {
                waitsFor[id] += 1
                containers[field.type].append(id)
            }
        }
        var ready = records.filter { waitsFor[$0] == 0 }
        var order: [TypeID] = []
        while let id = ready.popLast() {
            order.append(id)
            for container in containers[id] {
                waitsFor[container] -= 1
                if waitsFor[container] == 0 { ready.append(container) }
            }
        }
        return order
    }
}

extension Array {
    /// Appends the elements and returns their positions.
    fileprivate mutating func add(_ elements: [Element]) -> Range<Int> {
        self += elements
        return count - elements.count..<count
    }
}
