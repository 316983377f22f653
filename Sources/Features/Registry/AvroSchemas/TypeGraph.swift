import MartletTextFormats

/// A position in `TypeGraph.types`.
typealias TypeID = Int

/// The types of a schema and its dependencies. They refer to each other by position, so that a recursive type is no
/// cycle of references.
struct TypeGraph {
    let types: [AvroType]
    let root: TypeID
    /// The outermost type of each dependency. The schema's text names these and does not define them.
    let referenced: Set<TypeID>
    /// The named types of the dependencies, the nested ones too.
    let imported: Set<FullName>

    subscript(id: TypeID) -> AvroType { types[id] }

    /// Whether the payload is the value itself: Confluent's serializers write no length if the schema is `bytes`.
    var isBareBytes: Bool { self[root].kind == .bytes }

    /// A place in the data, from its steps with the innermost first.
    func path(_ steps: [String]) -> String {
        (self[root].naming?.name.simple.description ?? "value") + steps.reversed().joined()
    }

    /// A type in a few words, such as `record shop.Order`.
    func summary(of id: TypeID) -> String {
        let type = self[id]
        if case .union(let union) = type.shape { return "[\(union.branches.listed { self[$0].name.description })]" }
        return type.naming.map { "\(type.kind.rawValue) \($0.name)" } ?? type.kind.rawValue
    }
}

struct AvroType {
    enum Shape {
        case primitive(Kind)
        case record(Record)
        case enumeration(Enumeration)
        case fixed(size: Int)
        case array(TypeID)
        case map(TypeID)
        case union(Union)
    }

    /// What only records, enums and fixed types have.
    struct Naming {
        let name: FullName
        var aliases: [FullName] = []
        var doc: String?
    }

    var shape: Shape
    var naming: Naming?
    /// The attributes that Avro does not reserve, which include those of a logical type.
    var properties: [JSON.Member] = []
    var logicalType: LogicalType?

    var kind: Kind {
        switch shape {
        case .primitive(let kind): kind
        case .record: .record
        case .enumeration: .enum
        case .fixed: .fixed
        case .array: .array
        case .map: .map
        case .union: .union
        }
    }

    /// What tells the branches of a union apart: the full name, or else the kind.
    var name: FullName { naming?.name ?? FullName(kind.rawValue) }

    /// The size in bytes of a fixed type.
    var size: Int? { if case .fixed(let size) = shape { size } else { nil } }

    /// The fields of a record; none for any other type.
    var fields: [Field] { if case .record(let record) = shape { record.fields } else { [] } }
}

struct Record {
    let fields: [Field]
    let positions: [ExactString: Int]
    let isError: Bool

    subscript(name: ExactString) -> Field? { positions[name].map { fields[$0] } }
}

struct Field {
    enum Order: String { case ascending, descending, ignore }

    let name: ExactString
    let type: TypeID
    let doc: String?
    let defaultValue: JSON?
    let order: Order
    let aliases: [ExactString]
    let properties: [JSON.Member]
}

struct Enumeration {
    let symbols: [ExactString]
    let positions: [ExactString: Int]
    let defaultSymbol: String?
}

struct Union {
    let branches: [TypeID]
    let positions: [FullName: Int]
    /// The first branch of each kind. There are few of these, however many named types the union has.
    var firstOfEachKind: [TypeID] = []
}
