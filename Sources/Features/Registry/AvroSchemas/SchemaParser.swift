import MartletSchemaCore
import MartletTextFormats

/// Builds the graph of a schema's types. The depth of its recursion is that of the JSON, which is bounded.
struct SchemaParser {
    private static let typeAttributes: Set = [
        "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values",
    ]
    private static let enumAttributes = typeAttributes.union(["default"])
    private static let fieldAttributes: Set = ["name", "type", "doc", "default", "order", "aliases"]

    private var types: [AvroType] = []
    private var primitives: [Kind: TypeID] = [:]
    private var named: [FullName: TypeID] = [:]
    /// The types that have been named, and whose definitions have not ended yet.
    private var pending: Set<TypeID> = []
    private var definedInThisText: Set<TypeID> = []
    /// All definitions of the types that have several.
    private var redefinitions: [TypeID: [AvroType]] = [:]

    static func parse(_ text: String, dependencies: [SchemaDependency]) throws(SchemaError) -> TypeGraph {
        var parser = SchemaParser()
        var referenced: Set<TypeID> = []
        for dependency in dependencies {
            do { referenced.insert(try parser.parse(dependency.text)) } catch {
                throw SchemaError("reference \(dependency.name): \(error)")
            }
        }
        let imported = Set(parser.named.keys)
        let root = try parser.parse(text)
        parser.indexUnions()
        let graph = TypeGraph(types: parser.types, root: root, referenced: referenced, imported: imported)
        let conflicts = parser.redefinitions.filter { !zip($1, $1.dropFirst()).allSatisfy(graph.isSameDefinition) }
        if let id = conflicts.keys.min() { throw SchemaError("the type \(graph[id].name) has different definitions") }
        return graph
    }

    private mutating func parse(_ text: String) throws(SchemaError) -> TypeID {
        definedInThisText = []
        let root = try type(JSON(schemaText: text), in: ExactString(""))
        if let id = pending.min() {
            throw SchemaError("the type \(types[id].name) is defined neither in the schema nor in its references")
        }
        return root
    }

    private mutating func type(_ json: JSON, in namespace: ExactString) throws(SchemaError) -> TypeID {
        if let name = json.stringValue { return try reference(to: name, in: namespace) }
        if let branches = json.elements { return add(AvroType(shape: .union(try union(branches, in: namespace)))) }
        guard json.members != nil else {
            throw SchemaError("a type is a name, an object or an array, not \(json.excerpt)")
        }
        let word = try json.required("type", "a string", \.stringValue)
        var naming: AvroType.Naming?
        let shape: AvroType.Shape
        switch word == "error" ? .record : Kind(rawValue: word) {
        case .record:
            let own = try Self.naming(json, in: namespace)
            naming = own
            shape = .record(try record(json, named: own.name, isError: word == "error"))
        case .enum:
            naming = try Self.naming(json, in: namespace)
            shape = .enumeration(try Self.enumeration(json))
        case .fixed:
            naming = try Self.naming(json, in: namespace)
            let size = try json.required("size", "a number of bytes") { $0.int32Value.flatMap { $0 < 0 ? nil : $0 } }
            shape = .fixed(size: size)
        case .array: shape = .array(try type(json.required("items", "a type") { $0 }, in: namespace))
        case .map: shape = .map(try type(json.required("values", "a type") { $0 }, in: namespace))
        case .union, nil: return try reference(to: word, in: namespace)
        case let primitive?: shape = .primitive(primitive)
        }
        var type = AvroType(shape: shape, naming: naming)
        type.properties = json.properties(except: type.kind == .enum ? Self.enumAttributes : Self.typeAttributes)
        type.logicalType = LogicalType(type.kind, size: type.size, properties: .object(type.properties))
        return naming == nil ? add(type) : define(type)
    }

    // MARK: Names

    private mutating func add(_ type: AvroType) -> TypeID {
        types.append(type)
        return types.count - 1
    }

    private mutating func reference(to text: String, in namespace: ExactString) throws(SchemaError) -> TypeID {
        if let kind = Kind(rawValue: text), kind.isPrimitive {
            let id = primitives[kind] ?? add(AvroType(shape: .primitive(kind)))
            primitives[kind] = id
            return id
        }
        let name = try Self.fullName(text, in: namespace)
        guard !name.namespace.isEmpty || name.simple == ExactString(text) else {
            throw SchemaError("the name \(text) begins with a dot")
        }
        for candidate in [name, FullName(text)] {
            if let id = named[candidate], !pending.contains(id) { return id }
        }
        return reserve(name)
    }

    /// A name has its position from the first mention on, so that a type may be used before its definition.
    private mutating func reserve(_ name: FullName) -> TypeID {
        if let id = named[name] { return id }
        let id = add(AvroType(shape: .fixed(size: 0), naming: AvroType.Naming(name: name)))
        named[name] = id
        pending.insert(id)
        return id
    }

    private mutating func define(_ type: AvroType) -> TypeID {
        let id = reserve(type.name)
        if pending.remove(id) == nil { redefinitions[id, default: [types[id]]].append(type) }
        if definedInThisText.insert(id).inserted { types[id] = type }
        return id
    }

    private static func naming(_ json: JSON, in enclosing: ExactString) throws(SchemaError) -> AvroType.Naming {
        let namespace = json["namespace"]?.stringValue.map(ExactString.init) ?? enclosing
        let name = try fullName(json.required("name", "a string", \.stringValue), in: namespace)
        try requireIdentifier(name.simple)
        if name.namespace.isEmpty, Kind(rawValue: name.description)?.isPrimitive == true {
            throw SchemaError("the name \(name) belongs to a primitive type")
        }
        let aliases = try json.aliases().map { text throws(SchemaError) in
            // Java writes the alias ".Old" as "Old", which is in the type's namespace when the stored text is read.
            try fullName(FullName(text).description, in: name.namespace)
        }
        return AvroType.Naming(name: name, aliases: aliases.distinct, doc: json["doc"]?.stringValue)
    }

    private static func fullName(_ text: String, in namespace: ExactString) throws(SchemaError) -> FullName {
        let name = FullName(text, in: namespace)
        try requireShort(name.namespace)
        try requireShort(name.simple)
        return name
    }

    private static func requireShort(_ name: ExactString) throws(SchemaError) {
        guard name.description.utf8.count <= Limits.nameLength else {
            throw SchemaError("the name \(JSON.string(name.description).excerpt) exceeds \(Limits.nameLength) bytes")
        }
    }

    private static func requireIdentifier(_ name: ExactString) throws(SchemaError) {
        try requireShort(name)
        guard name.isIdentifier else {
            throw SchemaError("\"\(name)\" is no valid name: use letters, digits and '_', and no digit first")
        }
    }

    private static func positions<Name: Hashable>(of names: [Name], _ role: String) throws(SchemaError) -> [Name: Int] {
        var positions = [Name: Int](minimumCapacity: names.count)
        for (position, name) in names.enumerated() where positions.updateValue(position, forKey: name) != nil {
            throw SchemaError("the \(role) \(name) occurs twice")
        }
        return positions
    }

    // MARK: Complex types

    private mutating func record(_ json: JSON, named name: FullName, isError: Bool) throws(SchemaError) -> Record {
        let fields = try json.required("fields", "an array", \.elements).map { json throws(SchemaError) in
            let fieldName = ExactString(try json.required("name", "a string", \.stringValue))
            try Self.requireIdentifier(fieldName)
            do throws(SchemaError) { return try field(json, named: fieldName, in: name.namespace) } catch {
                throw SchemaError("\(name.simple).\(fieldName): \(error)")
            }
        }
        return Record(fields: fields, positions: try Self.positions(of: fields.map(\.name), "field"), isError: isError)
    }

    private mutating func field(
        _ json: JSON, named name: ExactString, in namespace: ExactString
    ) throws(SchemaError) -> Field {
        let type = try type(json.required("type", "a type") { $0 }, in: namespace)
        var order = Field.Order.ascending
        if json["order"] != nil {
            order = try json.required("order", "ascending, descending or ignore") {
                $0.stringValue.flatMap { Field.Order(rawValue: $0.lowercased()) }
            }
        }
        var defaultValue = json["default"]?.reprinted
        if types[type].kind.isFloatingPoint, let text = defaultValue?.stringValue {
            defaultValue = JSON(javaDouble: try Self.javaLiteral(text))
        }
        return Field(
            name: name, type: type, doc: json["doc"]?.stringValue, defaultValue: defaultValue, order: order,
            aliases: try json.aliases().map(ExactString.init).distinct,
            properties: json.properties(except: Self.fieldAttributes))
    }

    /// A floating-point default in quotes, such as "NaN" or "1.5f".
    private static func javaLiteral(_ text: String) throws(SchemaError) -> Double {
        var literal = text.drop(while: \.isWhitespace)
        while literal.last?.isWhitespace == true { literal.removeLast() }
        let unsigned = literal.first == "+" || literal.first == "-" ? literal.dropFirst() : literal
        if unsigned == "NaN" { return .nan }
        if unsigned == "Infinity" { return literal.first == "-" ? -.infinity : .infinity }
        if let suffix = literal.last, "fFdD".contains(suffix) { literal.removeLast() }
        let isHexadecimal = unsigned.lowercased().hasPrefix("0x") && unsigned.contains(where: "pP".contains)
        guard isHexadecimal || DecimalNumber(String(literal)) != nil, let value = Double(literal) else {
            throw SchemaError("the default \(JSON.string(text).excerpt) is no number")
        }
        return value
    }

    private static func enumeration(_ json: JSON) throws(SchemaError) -> Enumeration {
        let symbols = try json.required("symbols", "an array of strings", \.strings).map(ExactString.init)
        for symbol in symbols { try requireIdentifier(symbol) }
        let positions = try positions(of: symbols, "symbol")
        let defaultSymbol = json["default"]?.stringValue
        if let defaultSymbol, positions[ExactString(defaultSymbol)] == nil {
            throw SchemaError("the default \(JSON.string(defaultSymbol).excerpt) is not among the enum's symbols")
        }
        return Enumeration(symbols: symbols, positions: positions, defaultSymbol: defaultSymbol)
    }

    private mutating func union(_ elements: [JSON], in namespace: ExactString) throws(SchemaError) -> Union {
        let branches = try elements.map { json throws(SchemaError) in
            guard json.elements == nil else { throw SchemaError("a union may not be a branch of a union") }
            return try type(json, in: namespace)
        }
        let names = branches.map { types[$0].name }
        return Union(branches: branches, positions: try Self.positions(of: names, "union's branch"))
    }

    /// The kind of a branch is known only when every type is defined.
    private mutating func indexUnions() {
        for id in types.indices {
            guard case .union(var union) = types[id].shape else { continue }
            var kinds: Set<Kind> = []
            union.firstOfEachKind = union.branches.filter { kinds.insert(types[$0].kind).inserted }
            types[id].shape = .union(union)
        }
    }
}

extension JSON {
    fileprivate var strings: [String]? {
        let strings = elements?.compactMap(\.stringValue)
        return strings?.count == elements?.count ? strings : nil
    }

    fileprivate func required<Value>(
        _ attribute: String, _ expected: String, _ convert: (JSON) -> Value?
    ) throws(SchemaError) -> Value {
        guard let json = self[attribute] else { throw SchemaError("\"\(attribute)\" is missing in \(excerpt)") }
        guard let value = convert(json) else {
            throw SchemaError("\"\(attribute)\" must be \(expected), not \(json.excerpt)")
        }
        return value
    }

    fileprivate func aliases() throws(SchemaError) -> [String] {
        self["aliases"] == nil ? [] : try required("aliases", "an array of strings", \.strings)
    }

    fileprivate func properties(except reserved: Set<String>) -> [Member] {
        (members ?? []).filter { !reserved.contains($0.name) }.reprinted
    }
}
