import MartletSchemaCore
import MartletTextFormats

/// Payloads as the JSON that Foundation's coders write and read: see `Notation.codable`.
extension AvroSchema {
    package func encode(codable value: JSON) throws(PayloadError) -> [UInt8] {
        var encoder = PayloadEncoder(graph)
        do { return try encoder.encode(value, .codable) } catch { throw error.located(in: graph) }
    }

    /// Decodes a payload of the writer's schema, and applies this one's aliases and defaults.
    package func codable(_ payload: UnsafeRawBufferPointer, writer: AvroSchema) throws(PayloadError) -> JSON {
        var decoder = PayloadDecoder(writer.graph, payload: payload, steps: .max, .codable)
        do {
            let value = try decoder.decode()
            return writer.canonicalText == canonicalText ? value : graph.adapted(value, to: graph.root)
        } catch { throw error.located(in: writer.graph) }
    }
}

extension TypeGraph {
    /// The value of a field that an object lacks. `Codable` leaves out what is nil, and that must not become a default.
    func omitted(_ field: Field, _ notation: Notation) -> JSON? {
        guard notation == .codable, case .union(let union) = self[field.type].shape,
            union.firstOfEachKind.contains(where: { self[$0].kind == .null })
        else { return field.defaultValue }
        return .some(.null)
    }

    /// What does not fit stays as it is, for the Swift type to refuse; so does the value of a union of several types besides null.
    fileprivate func adapted(_ value: JSON, to id: TypeID) -> JSON {
        switch (self[id].shape, value) {
        case (.record(let record), .object):
            return .object(
                record.fields.compactMap { field in
                    let written = ([field.name] + field.aliases).lazy.compactMap { value[$0.description] }.first
                    return (written.map { adapted($0, to: field.type) } ?? defaultValue(of: field)).map {
                        JSON.Member(field.name.description, $0)
                    }
                })
        case (.array(let item), .array(let elements)): return .array(elements.map { adapted($0, to: item) })
        case (.map(let item), .object(let members)):
            return .object(members.map { JSON.Member($0.name, adapted($0.value, to: item)) })
        case (.enumeration(let enumeration), .string(let symbol))
        where enumeration.positions[ExactString(symbol)] == nil:
            return .string(enumeration.defaultSymbol ?? symbol)
        case (.union(let union), _):
            let branches = union.branches.filter { self[$0].kind != .null }
            return branches.count == 1 ? adapted(value, to: branches[0]) : value
        default: return value
        }
    }

    private func defaultValue(of field: Field) -> JSON? {
        var encoder = PayloadEncoder(self)
        guard let value = field.defaultValue else { return nil }
        return try? encoder.encode(value, as: field.type, .fieldDefault).withUnsafeBytes {
            var decoder = PayloadDecoder(self, payload: $0, steps: .max, .codable)
            return try decoder.decode(as: field.type)
        }
    }
}

extension TemporalFormat {
    private static let microsecondsPerDay = Unit.microseconds.perDay

    /// Nil for a time of day, which is no instant.
    private var unitsPerDay: Int? {
        switch self {
        case .date: 1
        case .time: nil
        case .timestamp(let unit, _): unit.perDay
        }
    }

    func instantText(of number: Int) -> String? {
        unitsPerDay.flatMap { Self.scaled(number, by: Self.microsecondsPerDay, over: $0) }.flatMap(Self.instant.text)
    }

    func number(ofInstant text: String) -> Int? {
        guard let unitsPerDay, let microseconds = Self.instant.number(from: text) else { return nil }
        return Self.scaled(microseconds, by: unitsPerDay, over: Self.microsecondsPerDay)
    }

    /// Rounds down.
    private static func scaled(_ number: Int, by factor: Int, over divisor: Int) -> Int? {
        let (quotient, remainder) = (Int128(number) * Int128(factor)).quotientAndRemainder(dividingBy: Int128(divisor))
        return Int(exactly: remainder < 0 ? quotient - 1 : quotient)
    }
}
