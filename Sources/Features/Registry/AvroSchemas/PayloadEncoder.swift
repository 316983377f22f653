import MartletTextFormats

/// Turns readable JSON into a payload.
struct PayloadEncoder {
    private let graph: TypeGraph
    private var payload: [UInt8] = []
    private var budget = Budget()

    init(_ graph: TypeGraph) { self.graph = graph }

    mutating func encode(_ value: JSON, as id: TypeID? = nil, _ notation: Notation = .readable) throws(ValueError)
        -> [UInt8]
    {
        budget = Budget(extra: 8 * value.serialized.count)
        try write(value, as: id ?? graph.root, notation, depth: 0)
        return payload
    }

    private mutating func write(_ value: JSON, as id: TypeID, _ notation: Notation, depth: Int) throws(ValueError) {
        guard depth < Limits.jsonDepth else { throw .deeper(than: Limits.jsonDepth) }
        guard budget.spend(on: ExactString(value.numberText ?? "")) else { throw .tooLarge }
        switch (graph[id].shape, value) {
        case (.union(let union), _):
            let chooser = BranchChooser(graph: graph, union: union, notation: notation)
            guard let choice = try chooser.choose(for: value, &budget) ?? chooser.intended(by: value) else {
                throw unexpected(value, for: id, notation)
            }
            payload.append(long: choice.index)
            try write(choice.unwrapped ?? value, as: union.branches[choice.index], notation, depth: depth + 1)
        case (.record(let record), .object(let members)): try write(members, as: record, notation, depth: depth + 1)
        case (.array(let item), .array(let elements)):
            if !elements.isEmpty { payload.append(long: elements.count) }
            for (index, element) in elements.enumerated() {
                do { try write(element, as: item, notation, depth: depth + 1) } catch {
                    throw error.inside("[\(index)]")
                }
            }
            payload.append(long: 0)
        case (.map(let item), .object(let members)):
            if !members.isEmpty { payload.append(long: members.count) }
            for member in members {
                payload.append(withLength: member.name.utf8)
                do { try write(member.value, as: item, notation, depth: depth + 1) } catch {
                    throw error.inside("[\(JSON.string(member.name).excerpt)]")
                }
            }
            payload.append(long: 0)
        default:
            if notation == .fieldDefault { try checkPrecision(ofDefault: value, as: graph[id]) }
            switch try graph[id].scalar(from: value, notation, spending: &budget) {
            case .integer(let number): payload.append(long: number)
            case .sized(let bytes) where !graph.isBareBytes: payload.append(withLength: bytes)
            case .sized(let bytes), .raw(let bytes): payload += bytes
            case nil: throw unexpected(value, for: id, notation)
            }
        }
        guard payload.count <= Limits.encodedBytes else { throw .tooLarge }
    }

    private mutating func write(
        _ members: [JSON.Member], as record: Record, _ notation: Notation, depth: Int
    ) throws(ValueError) {
        var values = [JSON?](repeating: nil, count: record.fields.count)
        for member in members {
            guard budget.spend(on: ExactString(member.name)) else { throw .tooLarge }
            if let position = record.positions[ExactString(member.name)] {
                values[position] = member.value
            } else if notation != .fieldDefault {
                let known = record.fields.isEmpty ? "none" : record.fields.listed(\.name.description)
                throw ValueError("there is no field \(JSON.string(member.name).excerpt); the record has \(known)")
            }
        }
        for (field, given) in zip(record.fields, values) {
            do throws(ValueError) {
                guard let value = given ?? graph.omitted(field, notation) else {
                    throw ValueError("the field is missing and has no default")
                }
                try write(value, as: field.type, given == nil ? .fieldDefault : notation, depth: depth)
            } catch {
                throw error.inside(".\(field.name)")
            }
        }
    }

    /// The default of a decimal is given as bytes, which may hold more digits than a value is allowed to have.
    private func checkPrecision(ofDefault value: JSON, as type: AvroType) throws(ValueError) {
        guard case .decimal(let format) = type.logicalType, format.isReadable, let bytes = value.bytes(as: nil) else {
            return
        }
        let text = try format.text(of: bytes)
        guard format.bytes(from: text) == nil else { return }
        throw ValueError(
            "the schema's default \(value.excerpt) stands for \(text), which exceeds the precision \(format.precision)")
    }

    private func unexpected(_ value: JSON, for id: TypeID, _ notation: Notation) -> ValueError {
        guard notation != .fieldDefault else {
            return ValueError("the schema's default \(value.excerpt) does not fit the type \(graph.summary(of: id))")
        }
        return ValueError("expected \(graph[id].logicalType?.expectation ?? expectation(id)), found \(value.excerpt)")
    }

    private func expectation(_ id: TypeID) -> String {
        switch graph[id].shape {
        case .primitive(.boolean): "true or false"
        case .primitive(.int): "a whole number of 32 bits"
        case .primitive(.long): "a whole number of 64 bits"
        case .primitive(.float), .primitive(.double): "a number that fits a \(graph.summary(of: id))"
        case .primitive(.bytes): "a string with one character up to \\u00FF for each byte"
        case .primitive(.string): "a string"
        case .primitive: "null"
        case .fixed(let size): "a string of \(size) characters up to \\u00FF"
        case .enumeration(let enumeration): "one of \(enumeration.symbols.listed { "\"\($0)\"" })"
        case .array: "an array"
        case .map, .record: "an object"
        case .union: "a value of one of the types \(graph.summary(of: id))"
        }
    }
}
