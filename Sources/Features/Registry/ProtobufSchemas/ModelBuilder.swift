/// A message of google/protobuf/descriptor.proto, split into its fields. It points into the bytes that it was given.
struct Descriptor<Key: RawRepresentable<Int>> {
    private var integers: [(number: Int, value: Int)] = []
    private var parts: [(number: Int, bytes: UnsafeRawBufferPointer)] = []

    init(_ bytes: UnsafeRawBufferPointer) throws(WireError) {
        var reader = WireReader(bytes)
        // A custom option may be a group, whose fields are not this message's.
        var openGroups = 0
        while !reader.isAtEnd {
            let (number, type) = try reader.tag()
            switch type {
            case .varint where openGroups == 0: integers.append((number, Int(truncatingIfNeeded: try reader.varint())))
            case .lengthDelimited where openGroups == 0: parts.append((number, try reader.lengthDelimited()))
            case .startGroup: openGroups += 1
            case .endGroup: openGroups -= 1
            default: try reader.skip(type)
            }
        }
    }

    func all(_ key: Key) -> [UnsafeRawBufferPointer] { parts.compactMap { $0.number == key.rawValue ? $0.bytes : nil } }

    func integer(_ key: Key) -> Int? { integers.last { $0.number == key.rawValue }?.value }

    func string(_ key: Key) -> String { all(key).last.map { String(decoding: $0, as: UTF8.self) } ?? "" }
}

/// Makes a `Model` of linked file descriptors.
struct ModelBuilder {
    enum FileSetKey: Int { case file = 1 }
    private enum FileKey: Int { case package = 2, message = 4, enumeration = 5, syntax = 12 }
    private enum MessageKey: Int {
        case name = 1, field = 2, nested = 3, enumeration = 4, options = 7, oneof = 8, reserved = 9
    }
    private enum EnumKey: Int { case name = 1, value = 2 }
    private enum EnumValueKey: Int { case name = 1 }
    private enum MessageOptionKey: Int { case mapEntry = 7 }
    private enum OneofKey: Int { case name = 1 }
    private enum RangeKey: Int { case start = 1, end = 2 }
    private enum FieldKey: Int {
        case name = 1, number = 3, label = 4, type = 5, typeName = 6, oneof = 9, proto3Optional = 17
    }

    private typealias File = (package: String, isProto3: Bool)

    private struct Declaration {
        let fullName: String
        let file: File
        let descriptor: Descriptor<MessageKey>
        let nested: [String]
        /// Nil until something uses the message.
        var position: Int?
    }

    /// In bytes. This also bounds how deep messages are nested.
    private static let maximumNameLength = 1024

    private var declarations: [String: Declaration] = [:]
    private var used: [Declaration] = []
    /// The name of each enum's first value, by the enum's full name.
    private var firstEnumValues: [String: String] = [:]

    /// The last of `files` is the schema's own.
    static func model(of files: [UnsafeRawBufferPointer]) throws(WireError) -> Model {
        var builder = ModelBuilder()
        var package = ""
        var names = [String]()
        for bytes in files {
            let file = try Descriptor<FileKey>(bytes)
            package = file.string(.package)
            try builder.declare(enums: file.all(.enumeration), in: package)
            names = try builder.declare(
                file.all(.message), in: package, of: (package, file.string(.syntax) == "proto3"))
        }
        let topLevel = try names.map { name throws(WireError) in try builder.use(name) }
        var messages: [Message] = []
        while messages.count < builder.used.count { messages.append(try builder.message(builder.used[messages.count])) }
        return Model(package: package, messages: messages, topLevel: topLevel)
    }

    /// Returns the full names of the messages.
    private mutating func declare(
        _ messages: [UnsafeRawBufferPointer], in scope: String, of file: File
    ) throws(WireError) -> [String] {
        try messages.map { bytes throws(WireError) in
            let descriptor = try Descriptor<MessageKey>(bytes)
            let name = (scope.isEmpty ? "" : scope + ".") + descriptor.string(.name)
            guard name.utf8.count <= Self.maximumNameLength else {
                throw WireError("the name \(name.prefix(40))... is longer than \(Self.maximumNameLength) bytes")
            }
            guard declarations[name] == nil else { throw WireError("\"\(name)\" is defined in two files") }
            try declare(enums: descriptor.all(.enumeration), in: name)
            let nested = try declare(descriptor.all(.nested), in: name, of: file)
            declarations[name] = Declaration(fullName: name, file: file, descriptor: descriptor, nested: nested)
            return name
        }
    }

    private mutating func declare(enums: [UnsafeRawBufferPointer], in scope: String) throws(WireError) {
        // Each full name copies its scope, which only the names of messages would limit otherwise.
        guard scope.utf8.count <= Self.maximumNameLength else { return }
        for bytes in enums {
            let descriptor = try Descriptor<EnumKey>(bytes)
            guard let first = descriptor.all(.value).first else { continue }
            let name = (scope.isEmpty ? "" : scope + ".") + descriptor.string(.name)
            firstEnumValues[name] = try Descriptor<EnumValueKey>(first).string(.name)
        }
    }

    /// Returns the position that the message has, or will have, in the model.
    private mutating func use(_ name: String) throws(WireError) -> Int {
        guard let declaration = declarations[name] else { throw WireError("\"\(name)\" is not defined") }
        if let position = declaration.position { return position }
        declarations[name]?.position = used.count
        used.append(declaration)
        return used.count - 1
    }

    private mutating func message(_ declaration: Declaration) throws(WireError) -> Message {
        let descriptor = declaration.descriptor
        let file = declaration.file
        let oneofs = try descriptor.all(.oneof).map(Descriptor<OneofKey>.init)
        var fields = try descriptor.all(.field).map { bytes throws(WireError) in
            try field(Descriptor(bytes), isProto3: file.isProto3, oneofs: oneofs.indices)
        }
        fields.sort { $0.number < $1.number }
        let reserved = try descriptor.all(.reserved).map(Descriptor<RangeKey>.init).compactMap { range in
            let start = range.integer(.start) ?? 0
            let end = range.integer(.end) ?? 0
            return start < end ? start..<end : nil
        }
        let options = try descriptor.all(.options).map(Descriptor<MessageOptionKey>.init)
        return Message(
            fullName: declaration.fullName,
            localName: String(declaration.fullName.dropFirst(file.package.isEmpty ? 0 : file.package.utf8.count + 1)),
            fields: fields,
            requiredFields: fields.indices.filter { fields[$0].label == .required },
            oneofNames: oneofs.map { $0.string(.name) },
            nested: try declaration.nested.map { name throws(WireError) in try use(name) },
            reserved: reserved.sorted { $0.lowerBound < $1.lowerBound },
            isMapEntry: options.last?.integer(.mapEntry) == 1,
            requiresUTF8: file.isProto3)
    }

    private mutating func field(
        _ descriptor: Descriptor<FieldKey>, isProto3: Bool, oneofs: Range<Int>
    ) throws(WireError) -> Field {
        // An `optional` field of proto3 is in a oneof that the source does not have.
        let isProto3Optional = descriptor.integer(.proto3Optional) == 1
        let oneof = isProto3Optional ? nil : descriptor.integer(.oneof)
        guard let number = descriptor.integer(.number), let type = descriptor.integer(.type).flatMap(FieldType.init),
            let label = descriptor.integer(.label).flatMap(Field.Label.init), oneof.map(oneofs.contains) != false
        else { throw WireError("the descriptor of the field \(descriptor.string(.name)) is incomplete") }
        let hasLabel = label != .optional || (isProto3 ? isProto3Optional : oneof == nil)
        let hasMessage = type == .message || type == .group
        let typeName = String(descriptor.string(.typeName).dropFirst())
        return Field(
            name: descriptor.string(.name), number: number, type: type, label: hasLabel ? label : nil,
            message: hasMessage ? try use(typeName) : nil, oneof: oneof,
            firstEnumValue: type == .enum ? firstEnumValues[typeName] : nil)
    }
}
