import MartletSchemaCore
import MartletTextFormats

enum Draft: Comparable {
    case draft4, draft6, draft7, draft2019, draft2020

    init?(metaSchema: URI) {
        switch metaSchema.specificationPath {
        case "/draft-04/schema", "/schema": self = .draft4
        case "/draft-06/schema": self = .draft6
        case "/draft-07/schema": self = .draft7
        case "/draft/2019-09/schema": self = .draft2019
        case "/draft/2020-12/schema": self = .draft2020
        default: return nil
        }
    }
}

/// A value at its place in a schema's document. There is one object for each place, however a `$ref` spells it.
final class Location {
    let value: JSON
    /// The member's name or the item's index; for a whole document, the name of the reference.
    let name: [UInt8]
    private(set) weak var parent: Location?
    /// The position in `Catalog.resources` of the resource that starts here.
    var resource: Int?
    /// The node that this subschema compiles to.
    var node: NodeIndex?

    private(set) lazy var children: [Location] =
        value.members?.map { Location($0.value, name: $0.name, parent: self) }
        ?? value.elements?.enumerated().map { Location($1, name: String($0), parent: self) } ?? []
    private lazy var childrenByName = Dictionary(children.map { ($0.name, $0) }) { $1 }

    init(_ value: JSON, name: String, parent: Location? = nil) {
        self.value = value
        self.name = Array(name.utf8)
        self.parent = parent
    }

    subscript(keyword: String) -> Location? { value.members?.firstIndex { $0.name == keyword }.map { children[$0] } }

    /// Follows a JSON Pointer (RFC 6901).
    func descendant(at pointer: [UInt8]) -> Location? {
        var location = self
        for segment in pointer.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).dropFirst() {
            guard let child = location.childrenByName[Location.unescaped(segment)] else { return nil }
            location = child
        }
        return location
    }

    /// An error whose sentence has this place as its subject.
    func error(_ predicate: String) -> SchemaError {
        let names = sequence(first: self, next: \.parent).reversed().map { excerpt($0.name) }
        let place = names.prefix(1).joined() + "#" + names.dropFirst().map { "/" + $0 }.joined()
        return SchemaError("\(place == "#" ? "the schema" : place) \(predicate)")
    }

    func string() throws(SchemaError) -> String {
        guard let text = value.stringValue else { throw error("must be a string") }
        return text
    }

    func boolean() throws(SchemaError) -> Bool {
        guard let flag = value.boolValue else { throw error("must be true or false") }
        return flag
    }

    func number() throws(SchemaError) -> Number {
        guard case .number(let text) = value else { throw error("must be a number") }
        return Number(Array(text.utf8))
    }

    func count() throws(SchemaError) -> Int {
        guard let count = try number().count else { throw error("must be an integer that is not negative") }
        return count
    }

    func items() throws(SchemaError) -> [Location] {
        guard value.elements != nil else { throw error("must be an array") }
        return children
    }

    func members() throws(SchemaError) -> [Location] {
        guard value.members != nil else { throw error("must be an object") }
        return children
    }

    func propertyNames() throws(SchemaError) -> [[UInt8]] {
        try items().map { item throws(SchemaError) in Array(try item.string().utf8) }
    }

    private static func unescaped(_ segment: ArraySlice<UInt8>) -> [UInt8] {
        var rest = segment
        var name: [UInt8] = []
        while let byte = rest.first {
            let isSlash = rest.starts(with: "~1".utf8)
            name.append(isSlash ? UInt8(ascii: "/") : byte)
            rest = rest.dropFirst(isSlash || rest.starts(with: "~0".utf8) ? 2 : 1)
        }
        return name
    }
}
