import MartletTextFormats

extension TypeGraph {
    /// Whether two definitions may share a name. As in Java, docs, aliases and the defaults of enums do not count.
    func isSameDefinition(_ first: AvroType, _ second: AvroType) -> Bool {
        guard isSame(first.properties, second.properties) else { return false }
        return switch (first.shape, second.shape) {
        case (.primitive(let first), .primitive(let second)): first == second
        case (.fixed(let first), .fixed(let second)): first == second
        case (.enumeration(let first), .enumeration(let second)): first.symbols == second.symbols
        case (.array(let first), .array(let second)), (.map(let first), .map(let second)): isSame(first, second)
        case (.union(let first), .union(let second)): first.branches.elementsEqual(second.branches, by: isSame)
        case (.record(let first), .record(let second)): first.fields.elementsEqual(second.fields, by: isSame)
        default: false
        }
    }

    /// A field's default with sorted members, and with numbers in the notation of their types. Like Confluent, this
    /// drops a number or a string for which the type has no use.
    func normalizedDefault(of field: Field) -> JSON? {
        field.defaultValue.flatMap { normalized($0, as: field.type) }?.sortedByName
    }

    private func isSame(_ first: TypeID, _ second: TypeID) -> Bool {
        guard self[first].naming == nil, self[second].naming == nil else { return first == second }
        return isSameDefinition(self[first], self[second])
    }

    private func isSame(_ first: Field, _ second: Field) -> Bool {
        first.name == second.name && first.order == second.order && isSame(first.type, second.type)
            && isSame(first.properties, second.properties)
            && normalizedDefault(of: first)?.serialized == normalizedDefault(of: second)?.serialized
    }

    private func isSame(_ first: [JSON.Member], _ second: [JSON.Member]) -> Bool {
        JSON.object(first.sortedByName).serialized == JSON.object(second.sortedByName).serialized
    }

    private func normalized(_ value: JSON, as id: TypeID) -> JSON? {
        if let converted = converted(value, to: id) { return converted }
        return value.numberText == nil && value.stringValue == nil ? value : nil
    }

    private func converted(_ value: JSON, to id: TypeID) -> JSON? {
        switch (self[id].shape, value) {
        case (.union(let union), _):
            for branch in union.firstOfEachKind {
                if let converted = converted(value, to: branch) { return converted }
            }
            return nil
        case (.primitive(.int), .number), (.primitive(.long), .number): return value.integerValue == nil ? nil : value
        case (.primitive(.float), .number(let text)): return Double(text).map { JSON(javaFloat: Float($0)) }
        case (.primitive(.double), .number(let text)): return Double(text).map(JSON.init(javaDouble:))
        case (.primitive(.float), .string), (.primitive(.double), .string):
            return value.nonFiniteValue == nil ? nil : value
        case (.primitive(.string), .string), (.enumeration, .string): return value
        case (.primitive(.bytes), .string(let text)), (.fixed, .string(let text)):
            return JSON(latin1: text.unicodeScalars.map { UInt8(exactly: $0.value) ?? UInt8(ascii: "?") })
        case (.array(let item), .array(let elements)): return .array(elements.map { converted($0, to: item) ?? $0 })
        case (.map(let item), .object(let members)): return .object(members.map { converted($0, to: item) })
        case (.record(let record), .object(let members)):
            return .object(members.map { converted($0, to: record[ExactString($0.name)]?.type) })
        default: return nil
        }
    }

    private func converted(_ member: JSON.Member, to id: TypeID?) -> JSON.Member {
        JSON.Member(member.name, id.flatMap { converted(member.value, to: $0) } ?? member.value)
    }
}
