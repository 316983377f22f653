import MartletTextFormats

/// Turns a payload into readable JSON.
struct PayloadDecoder {
    /// Whether a union's value is wrapped in the name of its branch, if the encoder would choose another one.
    var namesBranches: Bool
    private let graph: TypeGraph
    private let notation: Notation
    private var reader: BinaryReader
    private var budget: Budget

    init(_ graph: TypeGraph, payload: UnsafeRawBufferPointer, steps: Int, _ notation: Notation = .readable) {
        self.graph = graph
        self.notation = notation
        namesBranches = notation != .codable
        reader = BinaryReader(payload)
        budget = Budget(extra: 8 * payload.count, atMost: steps)
    }

    mutating func decode(as id: TypeID? = nil) throws(ValueError) -> JSON {
        if graph.isBareBytes { return try graph[graph.root].readable(reader.readBytes(reader.remaining), notation) }
        let value = try value(id ?? graph.root, depth: 0)
        try reader.finish()
        return value
    }

    private mutating func value(_ id: TypeID, depth: Int) throws(ValueError) -> JSON {
        guard depth < Limits.jsonDepth else { throw .deeper(than: Limits.jsonDepth) }
        guard budget.spend() else { throw .tooLarge }
        let type = graph[id]
        switch type.shape {
        case .primitive(.boolean): return .bool(try reader.boolean())
        case .primitive(.int): return type.readable(try reader.int(), notation)
        case .primitive(.long): return type.readable(try reader.long(), notation)
        case .primitive(.float): return Self.number(Float(bitPattern: try reader.littleEndian()))
        case .primitive(.double): return Self.number(Double(bitPattern: try reader.littleEndian()))
        case .primitive(.bytes): return try readable(reader.bytes(), as: type)
        case .primitive(.string): return .string(String(decoding: try reader.string(), as: UTF8.self))
        case .primitive: return .null
        case .fixed(let size): return try readable(reader.readBytes(size), as: type)
        case .enumeration(let enumeration):
            let index = try reader.index(below: enumeration.symbols.count, of: "symbols")
            guard budget.spend(on: enumeration.symbols[index]) else { throw .tooLarge }
            return .string(enumeration.symbols[index].description)
        case .array(let item): return try array(of: item, depth: depth + 1)
        case .map(let item): return try map(of: item, depth: depth + 1)
        case .record(let record): return try fields(of: record, depth: depth + 1)
        case .union(let union): return try branch(of: union, depth: depth + 1)
        }
    }

    private mutating func readable(_ bytes: UnsafeRawBufferPointer, as type: AvroType) throws(ValueError) -> JSON {
        if case .decimal(let format) = type.logicalType {
            guard budget.spend(format.conversionSteps(byteCount: bytes.count)) else { throw .tooLarge }
        }
        return try type.readable(bytes, notation)
    }

    private static func number(_ value: some BinaryFloatingPoint & CustomStringConvertible) -> JSON {
        value.isFinite ? .number(value.description) : JSON(nonFinite: Double(value))
    }

    private mutating func array(of item: TypeID, depth: Int) throws(ValueError) -> JSON {
        var elements: [JSON] = []
        while let block = try reader.block() {
            for _ in 0..<block.count {
                let start = reader.position
                do { elements.append(try value(item, depth: depth)) } catch {
                    throw error.inside("[\(elements.count)]")
                }
                if reader.position == start { try reader.countEmptyItems(1) }
            }
            try reader.finish(block)
        }
        return .array(elements)
    }

    private mutating func map(of item: TypeID, depth: Int) throws(ValueError) -> JSON {
        var members: [JSON.Member] = []
        while let block = try reader.block() {
            for _ in 0..<block.count {
                let key = String(decoding: try reader.string(), as: UTF8.self)
                do { members.append(JSON.Member(key, try value(item, depth: depth))) } catch {
                    throw error.inside("[\(JSON.string(key).excerpt)]")
                }
            }
            try reader.finish(block)
        }
        return .object(members)
    }

    private mutating func fields(of record: Record, depth: Int) throws(ValueError) -> JSON {
        var members: [JSON.Member] = []
        for field in record.fields {
            guard budget.spend(on: field.name) else { throw .tooLarge }
            do { members.append(JSON.Member(field.name.description, try value(field.type, depth: depth))) } catch {
                throw error.inside(".\(field.name)")
            }
        }
        return .object(members)
    }

    private mutating func branch(of union: Union, depth: Int) throws(ValueError) -> JSON {
        let index = try reader.index(below: union.branches.count, of: "branches")
        let value = try value(union.branches[index], depth: depth)
        guard namesBranches else { return value }
        let choice = try BranchChooser(graph: graph, union: union, notation: .readable).choose(for: value, &budget)
        if let choice, choice.index == index, choice.unwrapped == nil { return value }
        let name = graph[union.branches[index]].name.description
        guard budget.spend(name.utf8.count / 32) else { throw .tooLarge }
        return .object([JSON.Member(name, value)])
    }
}
