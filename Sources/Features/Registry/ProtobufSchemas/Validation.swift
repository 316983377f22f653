import MartletSchemaCore

extension Model {
    /// The default limit of the C++, Java and Python parsers.
    private static let maximumDepth = 100

    /// Checks in one pass that `payload` is a message of the type at `position`.
    func validate(_ payload: UnsafeRawBufferPointer, as position: Int) throws(PayloadError) {
        var reader = WireReader(payload)
        do {
            try checkFields(&reader, of: position, group: nil, depth: 0)
        } catch {
            // A batch gets a reason for each record, so long names must not make long reasons.
            let names = [messages[position].localName] + error.fields.reversed()
            let shown = names.count <= 10 ? names : names.prefix(5) + ["(...)"] + names.suffix(4)
            throw PayloadError("\(shown.map { $0.prefix(100) }.joined(separator: ".")): \(error.problem)")
        }
    }

    /// Reads to the end of the data, or to the end of the group with that number. An unknown group has no `position`.
    private func checkFields(_ reader: inout WireReader, of position: Int?, group: Int?, depth: Int) throws(WireError) {
        guard depth <= Self.maximumDepth else {
            throw WireError("messages are nested more than \(Self.maximumDepth) deep")
        }
        var required = FieldSet()
        while group != nil || !reader.isAtEnd {
            guard !reader.isAtEnd else { throw WireError("a group has no end") }
            let (number, type) = try reader.tag()
            if type == .endGroup {
                guard number == group else { throw WireError("group \(number) ends but has not begun") }
                break
            } else if let position, let index = messages[position].indexOfField(numbered: number) {
                if messages[position].fields[index].label == .required { required.insert(index) }
                do {
                    try checkValue(
                        &reader, type, of: messages[position].fields[index],
                        requiresUTF8: messages[position].requiresUTF8, depth: depth)
                } catch var error {
                    error.fields.append(messages[position].fields[index].name)
                    throw error
                }
            } else if type == .startGroup {
                try checkFields(&reader, of: nil, group: number, depth: depth + 1)
            } else {
                try reader.skip(type)
            }
        }
        guard let position, required.count < messages[position].requiredFields.count else { return }
        if let missing = messages[position].requiredFields.first(where: { !required.contains($0) }) {
            throw WireError("the required field \(messages[position].fields[missing].name.prefix(100)) is missing")
        }
    }

    private func checkValue(
        _ reader: inout WireReader, _ type: WireType, of field: Field, requiresUTF8: Bool, depth: Int
    ) throws(WireError) {
        let expected = field.type.wireType
        guard type == expected else {
            guard type == .lengthDelimited, field.label == .repeated, field.type.isNumeric else {
                throw WireError("expected \(expected.description) (\(field.type)), found \(type.description)")
            }
            var packed = WireReader(try reader.lengthDelimited())
            while !packed.isAtEnd { try packed.skip(expected) }
            return
        }
        switch field.type {
        case .message:
            var inner = WireReader(try reader.lengthDelimited())
            try checkFields(&inner, of: field.message, group: nil, depth: depth + 1)
        case .group:
            try checkFields(&reader, of: field.message, group: field.number, depth: depth + 1)
        case .string where requiresUTF8:
            let bytes = try reader.lengthDelimited().assumingMemoryBound(to: UInt8.self)
            do { _ = try UTF8Span(validating: bytes.span) } catch { throw WireError("the string is not UTF-8") }
        default:
            try reader.skip(type)
        }
    }
}

/// Indexes of fields. It allocates nothing for those below 64.
private struct FieldSet {
    private var low: UInt64 = 0
    private var high: Set<Int> = []

    var count: Int { low.nonzeroBitCount + high.count }

    func contains(_ index: Int) -> Bool { index < 64 ? low >> index & 1 == 1 : high.contains(index) }

    mutating func insert(_ index: Int) {
        if index < 64 { low |= 1 << index } else { high.insert(index) }
    }
}
