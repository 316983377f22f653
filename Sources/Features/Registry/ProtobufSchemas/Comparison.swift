import MartletSchemaCore

/// Finds what keeps a reader from reading a writer's messages. Messages are paired by their names without the package,
/// and fields by number.
struct Comparison {
    static let maximumCount = 100

    private struct Pair: Hashable {
        let reader: Int
        let writer: Int
    }

    private let reader: Model
    private let writer: Model
    /// How many more fields and messages may be looked at. Where many packages have a message of one name, the pairs
    /// can be far more than the messages.
    private var budget: Int
    private var pairs: [Pair] = []
    private var seen: Set<Pair> = []
    private var found: [Incompatibility] = []

    init(reader: Model, writer: Model) {
        self.reader = reader
        self.writer = writer
        budget = 10_000 + 8 * (reader.messages + writer.messages).reduce(0) { $0 + Self.cost(of: $1) }
    }

    consuming func incompatibilities() -> [Incompatibility] {
        if reader.package != writer.package { report(.packageChanged(reader: reader.package, writer: writer.package)) }
        pairByName(reader.topLevel, writer.topLevel)
        var next = 0
        while next < pairs.count, found.count < Self.maximumCount {
            let read = reader.messages[pairs[next].reader]
            let written = writer.messages[pairs[next].writer]
            budget -= Self.cost(of: read) + Self.cost(of: written)
            guard budget >= 0 else { return found + [.tooComplex(at: read)] }
            compareFields(read, written)
            findRemovedFields(read, written)
            findMergesIntoOneofs(read, written)
            pairByName(read.nested, written.nested)
            next += 1
        }
        return found
    }

    private static func cost(of message: Message) -> Int { 1 + message.fields.count + message.nested.count }

    private mutating func report(_ incompatibility: @autoclosure () -> Incompatibility) {
        if found.count < Self.maximumCount { found.append(incompatibility()) }
    }

    private mutating func enqueue(_ pair: Pair) {
        if seen.insert(pair).inserted { pairs.append(pair) }
    }

    private mutating func pairByName(_ read: [Int], _ written: [Int]) {
        let positions = Dictionary(read.map { (reader.messages[$0].localName, $0) }) { first, _ in first }
        for position in written where !writer.messages[position].isMapEntry {
            let message = writer.messages[position]
            if let match = positions[message.localName] {
                enqueue(Pair(reader: match, writer: position))
            } else {
                report(.messageRemoved(message))
            }
        }
    }

    private mutating func compareFields(_ read: Message, _ written: Message) {
        for field in read.fields {
            guard let other = written.field(numbered: field.number) else {
                if field.label == .required { report(.requiredFieldAdded(field, in: read)) }
                continue
            }
            if let change = compareTypes(field, other) {
                let readType = reader.typeName(of: field)
                let writtenType = writer.typeName(of: other)
                report(.typeChanged(change, field, in: read, reader: readType, writer: writtenType))
            } else if field.type.isNumeric, let label = field.label, let otherLabel = other.label, label != otherLabel {
                report(.labelChanged(field, in: read, reader: label, writer: otherLabel))
            }
        }
    }

    /// Messages of the same name count as the same type here, and are compared later.
    private mutating func compareTypes(_ read: Field, _ written: Field) -> TypeChange? {
        switch (reader.mapEntry(of: read), writer.mapEntry(of: written)) {
        case (nil, nil): compareElements(read, written)
        case (let read?, let written?):
            compareElements(read.key, written.key) ?? compareElements(read.value, written.value)
        default: .kind
        }
    }

    private mutating func compareElements(_ read: Field, _ written: Field) -> TypeChange? {
        switch (read.message, written.message) {
        case (nil, nil):
            return read.type.family == written.type.family ? nil : .scalar
        case (let readType?, let writtenType?) where read.type == written.type:
            guard reader.messages[readType].localName == writer.messages[writtenType].localName else { return .name }
            enqueue(Pair(reader: readType, writer: writtenType))
            return nil
        default:
            return .kind
        }
    }

    /// A oneof may go as a whole: with its name and all of its fields.
    private mutating func findRemovedFields(_ read: Message, _ written: Message) {
        let names = Set(Set(read.fields.compactMap(\.oneof)).map { read.oneofNames[$0] })
        var remains = written.oneofNames.map(names.contains)
        for field in written.fields where read.indexOfField(numbered: field.number) != nil {
            if let oneof = field.oneof { remains[oneof] = true }
        }
        for field in written.fields where read.indexOfField(numbered: field.number) == nil {
            if field.label == .required { report(.requiredFieldRemoved(field, in: written)) }
            if let oneof = field.oneof, remains[oneof] {
                report(.oneofFieldRemoved(field, from: written.oneofNames[oneof], in: written))
            }
        }
    }

    /// Finds the oneofs of the reader with two fields that the writer may set together.
    private mutating func findMergesIntoOneofs(_ read: Message, _ written: Message) {
        var counterparts = read.oneofNames.map { _ in [Field]() }
        for field in written.fields {
            if let oneof = read.field(numbered: field.number)?.oneof { counterparts[oneof].append(field) }
        }
        for (name, fields) in zip(read.oneofNames, counterparts) {
            guard let first = fields.first,
                let second = fields.dropFirst().first(where: { $0.oneof == nil || $0.oneof != first.oneof })
            else { continue }
            report(.merged(first, second, into: name, in: read, plainFields: fields.count { $0.oneof == nil }))
        }
    }
}

extension Model {
    fileprivate func mapEntry(of field: Field) -> (key: Field, value: Field)? {
        guard let entry = field.message.map({ messages[$0] }), entry.isMapEntry, entry.fields.count == 2 else {
            return nil
        }
        return (entry.fields[0], entry.fields[1])
    }

    fileprivate func typeName(of field: Field) -> String {
        func name(_ field: Field) -> String {
            field.message.map { "\(field.type) \(messages[$0].fullName)" } ?? "\(field.type)"
        }
        return mapEntry(of: field).map { "map<\(name($0.key)), \(name($0.value))>" } ?? name(field)
    }
}
