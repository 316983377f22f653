import MartletCollections

/// The messages of a schema, and the imported ones that they use. They refer to each other by position in `messages`.
struct Model {
    let package: String
    let messages: [Message]
    /// The schema's own outermost messages, by message index.
    let topLevel: [Int]

    /// No indexes stand for the first message, as they do in a record.
    func position(ofMessageAt indexes: [Int]) -> Int? {
        var position: Int?
        for index in indexes {
            let candidates = position.map { messages[$0].nested } ?? topLevel
            guard candidates.indices.contains(index) else { return nil }
            position = candidates[index]
        }
        return position ?? topLevel.first
    }

    /// A group that the message at `position` may contain at any depth.
    func firstGroup(within position: Int) -> Message? {
        var open = [position]
        var seen = Set([position])
        while let next = open.popLast() {
            for field in messages[next].fields {
                guard let inner = field.message else { continue }
                if field.type == .group { return messages[inner] }
                if seen.insert(inner).inserted { open.append(inner) }
            }
        }
        return nil
    }

    /// The schema's own messages at all depths, without map entries.
    var declared: [(message: Message, indexes: [Int])] {
        var result: [(message: Message, indexes: [Int])] = []
        func add(_ positions: [Int], within outer: [Int]) {
            for (index, position) in positions.enumerated() where !messages[position].isMapEntry {
                result.append((messages[position], outer + [index]))
                add(messages[position].nested, within: outer + [index])
            }
        }
        add(topLevel, within: [])
        return result
    }
}

struct Message {
    let fullName: String
    /// The full name without the package.
    let localName: String
    /// Sorted by number.
    let fields: [Field]
    /// Indexes into `fields`.
    let requiredFields: [Int]
    let oneofNames: [String]
    /// By message index.
    let nested: [Int]
    /// Sorted and disjoint.
    let reserved: [Range<Int>]
    let isMapEntry: Bool
    let requiresUTF8: Bool

    func indexOfField(numbered number: Int) -> Int? {
        if fields.indices.contains(number - 1), fields[number - 1].number == number { return number - 1 }
        let index = fields.partitionPoint { $0.number >= number }
        return index < fields.count && fields[index].number == number ? index : nil
    }

    func field(numbered number: Int) -> Field? { indexOfField(numbered: number).map { fields[$0] } }

    func reserves(_ number: Int) -> Bool {
        let index = reserved.partitionPoint { $0.upperBound > number }
        return index < reserved.count && reserved[index].contains(number)
    }
}

struct Field {
    /// The raw values are those of `FieldDescriptorProto.Label`.
    enum Label: Int { case optional = 1, required, repeated }

    let name: String
    let number: Int
    let type: FieldType
    /// Nil where the source has none: in a oneof, and on a plain field of proto3.
    let label: Label?
    /// The position of the type of a message, a group or a map's entries.
    let message: Int?
    /// An index into `oneofNames`.
    let oneof: Int?
    /// The name of the first value of an enum.
    let firstEnumValue: String?
}

/// The raw values are those of `FieldDescriptorProto.Type`.
enum FieldType: Int {
    case double = 1
    case float, int64, uint64, int32, fixed64, fixed32, bool, string, group, message, bytes, uint32, `enum`
    case sfixed32, sfixed64, sint32, sint64

    var wireType: WireType {
        switch self {
        case .int32, .int64, .uint32, .uint64, .sint32, .sint64, .bool, .enum: .varint
        case .double, .fixed64, .sfixed64: .fixed64
        case .float, .fixed32, .sfixed32: .fixed32
        case .string, .bytes, .message: .lengthDelimited
        case .group: .startGroup
        }
    }

    var isNumeric: Bool { wireType != .lengthDelimited && wireType != .startGroup }

    /// One type for all that may replace each other (protobuf.dev/programming-guides/proto3/#updating).
    var family: FieldType {
        switch self {
        case .int32, .uint32, .uint64, .bool, .enum: .int64
        case .sint32: .sint64
        case .sfixed32: .fixed32
        case .sfixed64: .fixed64
        case .string: .bytes
        default: self
        }
    }
}
