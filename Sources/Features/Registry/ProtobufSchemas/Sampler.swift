import MartletSchemaCore
import MartletTextFormats

/// Makes a value of a message in the JSON mapping of proto3 (protobuf.dev/programming-guides/json).
///
/// A message has no value within itself. So a recursive type ends at its first repetition, where the field is left out.
struct Sampler {
    private static let text = JSON.string(SampleValue.text)
    private static let textInBase64 = JSON.string(Base64.encode(SampleValue.text.utf8))

    /// The well-known types that are not written as an object of their fields.
    private static let wellKnownValues: [String: JSON] = [
        "google.protobuf.Any": JSON(members: [
            "@type": .string("type.googleapis.com/google.protobuf.StringValue"),
            "value": text,
        ]),
        "google.protobuf.Timestamp": .string(SampleValue.timestamp),
        "google.protobuf.Duration": .string("1s"),
        "google.protobuf.FieldMask": .string("name"),
        "google.protobuf.Struct": .object([JSON.Member(SampleValue.mapKey, text)]),
        "google.protobuf.ListValue": .array([text]),
        "google.protobuf.Value": text,
        "google.protobuf.StringValue": text,
        "google.protobuf.BytesValue": textInBase64,
        "google.protobuf.BoolValue": .bool(true),
        "google.protobuf.FloatValue": .number("1.5"),
        "google.protobuf.DoubleValue": .number("1.5"),
        "google.protobuf.Int32Value": .integer(1),
        "google.protobuf.Int64Value": .integer(1),
        "google.protobuf.UInt32Value": .integer(1),
        "google.protobuf.UInt64Value": .integer(1),
    ]

    private let model: Model
    private let extent: SampleExtent
    private var budget = SampleBudget()
    /// The positions of the messages around the value that is being made.
    private var path: [Int] = []

    init(_ model: Model, extent: SampleExtent) {
        self.model = model
        self.extent = extent
    }

    /// Returns nil if no value was found within the limits.
    mutating func sample(ofMessageAt position: Int) -> JSON? {
        let value = message(at: position)
        return budget.isExhausted ? nil : value
    }

    private mutating func message(at position: Int) -> JSON? {
        let message = model.messages[position]
        if let value = Self.wellKnownValues[message.fullName] { return value }
        // A repeated field or a map adds a second level for each message.
        guard path.count < SchemaSample.maximumDepth / 2, !path.contains(position) else { return nil }
        guard budget.spend(message.fields.count) else { return nil }
        path.append(position)
        defer { path.removeLast() }

        var members: [JSON.Member] = []
        var filledOneofs: Set<Int> = []
        for field in message.fields where extent == .full || field.label == .required {
            if let oneof = field.oneof, filledOneofs.contains(oneof) { continue }
            guard budget.spend(field.name.utf8.count) else { return nil }
            guard let value = value(of: field) else {
                if field.label == .required { return nil }
                continue
            }
            members.append(JSON.Member(field.name, value))
            if let oneof = field.oneof { filledOneofs.insert(oneof) }
        }
        return .object(members)
    }

    private mutating func value(of field: Field) -> JSON? {
        guard field.label == .repeated else { return singleValue(of: field) }
        if let position = field.message, model.messages[position].isMapEntry {
            return map(of: model.messages[position])
        }
        guard let item = singleValue(of: field) else { return .array([]) }
        return .array([item])
    }

    private mutating func map(of entry: Message) -> JSON {
        guard let keyField = entry.field(numbered: 1), let valueField = entry.field(numbered: 2),
            let value = singleValue(of: valueField)
        else { return .object([]) }
        let key =
            switch keyField.type {
            case .string: SampleValue.mapKey
            case .bool: "true"
            default: "1"
            }
        return .object([JSON.Member(key, value)])
    }

    private mutating func singleValue(of field: Field) -> JSON? {
        if let position = field.message { return message(at: position) }
        switch field.type {
        case .string: return Self.text
        case .bytes: return Self.textInBase64
        case .bool: return .bool(true)
        case .float, .double: return .number("1.5")
        case .enum:
            guard let name = field.firstEnumValue, budget.spend(name.utf8.count) else { return nil }
            return .string(name)
        default: return .integer(1)
        }
    }
}
