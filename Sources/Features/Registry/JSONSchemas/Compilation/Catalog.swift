import MartletSchemaCore
import MartletTextFormats

/// A schema resource: a document, or a subschema with an `$id`.
final class Resource {
    /// The name under which `$recursiveAnchor` counts as a dynamic anchor: the fragment of `"$recursiveRef": "#"`.
    static let recursiveAnchor: [UInt8] = []

    let root: Location
    let base: URI
    let draft: Draft
    var anchors: [[UInt8]: Location] = [:]
    var dynamicAnchors: [[UInt8]: Location] = [:]
    /// The position in `SchemaGraph.dynamicAnchors`, once the compiler has come here.
    var dynamicScope: Int?

    init(root: Location, base: URI, draft: Draft) {
        self.root = root
        self.base = base
        self.draft = draft
    }
}

/// Knows the identifiers and anchors of a schema and its dependencies, and finds the target of a `$ref`.
struct Catalog {
    /// In bytes. Each relative URI copies its base, so a long base would multiply the size of a schema.
    private static let maximumBaseLength = 2048
    private static let keywordsWithSchemas: Set = [
        "additionalItems", "additionalProperties", "allOf", "anyOf", "contains", "contentSchema", "else", "if", "items",
        "not", "oneOf", "prefixItems", "propertyNames", "then", "unevaluatedItems", "unevaluatedProperties",
    ]
    private static let keywordsWithNamedSchemas: Set = [
        "$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties",
    ]

    let root: Location
    private var resources: [Resource] = []
    private var rootsByURI: [URI: Location] = [:]
    private var dependenciesByName: [URI: Location] = [:]
    private let metaSchema = Location(.bool(true), name: "")

    init(_ document: JSON, dependencies: [SchemaDependency]) throws(SchemaError) {
        root = Location(document, name: "")
        try scan(root, in: Resource(root: root, base: URI(""), draft: .draft7))
        let main = resource(around: root)
        var documents: [Resource] = []
        for dependency in dependencies {
            let value = try JSON(schemaText: dependency.text, subject: "the reference \(quoted(dependency.name.utf8))")
            let location = Location(value, name: dependency.name)
            let name = URI(dependency.name)
            let base = main.base.resolving(name)
            dependenciesByName[name] = location
            rootsByURI[base] = location
            documents.append(Resource(root: location, base: base, draft: main.draft))
        }
        for document in documents { try scan(document.root, in: document) }
    }

    func resource(around location: Location) -> Resource {
        resources[sequence(first: location, next: \.parent).first { $0.resource != nil }?.resource ?? 0]
    }

    /// - Parameter keyword: the value of `$ref`, `$dynamicRef` or `$recursiveRef`.
    func target(of keyword: Location) throws(SchemaError) -> Location {
        let text = try keyword.string()
        let uri = URI(text)
        let fragment = URI.fragment(of: text)
        let origin = resource(around: keyword)
        guard
            let document = uri.isEmpty ? origin.root : rootsByURI[origin.base.resolving(uri)] ?? dependenciesByName[uri]
        else {
            if Draft(metaSchema: uri) != nil { return metaSchema }
            throw keyword.error(
                "refers to \(quoted(text.utf8)), which is not among the schema's references; nothing is downloaded, "
                    + "so register that schema and list it under this name in \"references\"")
        }
        let isPointer = fragment.isEmpty || fragment.first == UInt8(ascii: "/")
        var target = isPointer ? document.descendant(at: fragment) : resource(around: document).anchors[fragment]
        if target == nil, fragment.starts(with: "/$defs/".utf8) {
            // Confluent finds the members of `definitions` under the newer keyword too.
            target = document.descendant(at: Array("/definitions/".utf8) + fragment.dropFirst("/$defs/".utf8.count))
        }
        guard let target else { throw keyword.error("refers to \(quoted(text.utf8)), which does not exist") }
        return target
    }

    private mutating func scan(_ schema: Location, in outer: Resource) throws(SchemaError) {
        let resource = try identify(schema, in: outer)
        for (member, child) in zip(schema.value.members ?? [], schema.children) {
            let hasNames = Catalog.keywordsWithNamedSchemas.contains(member.name)
            guard hasNames || Catalog.keywordsWithSchemas.contains(member.name) else { continue }
            for subschema in hasNames || child.value.elements != nil ? child.children : [child] {
                try scan(subschema, in: resource)
            }
        }
    }

    /// Registers the identifier and the anchors of one subschema, and returns its resource.
    private mutating func identify(_ schema: Location, in outer: Resource) throws(SchemaError) -> Resource {
        let isDocument = schema.parent == nil
        let draft =
            try schema["$schema"].flatMap { uri throws(SchemaError) in Draft(metaSchema: URI(try uri.string())) }
            ?? outer.draft
        let isHiddenByReference = draft <= .draft7 && !isDocument && schema["$ref"] != nil
        let identifier = isHiddenByReference ? "" : try schema[draft == .draft4 ? "id" : "$id"]?.string() ?? ""
        var resource = outer
        if isDocument || !URI(identifier).isEmpty {
            resource = Resource(root: schema, base: outer.base.resolving(URI(identifier)), draft: draft)
            guard resource.base.byteCount <= Catalog.maximumBaseLength else {
                throw schema.error("has a URI of more than \(Catalog.maximumBaseLength) bytes")
            }
            schema.resource = resources.count
            resources.append(resource)
            if rootsByURI[resource.base] == nil { rootsByURI[resource.base] = schema }
        }
        let fragment = URI.fragment(of: identifier)
        if !fragment.isEmpty { resource.anchors[fragment] = schema }
        if draft >= .draft2019, let name = try schema["$anchor"]?.string() {
            resource.anchors[Array(name.utf8)] = schema
        }
        if draft == .draft2019, try schema["$recursiveAnchor"]?.boolean() == true, schema === resource.root {
            resource.dynamicAnchors[Resource.recursiveAnchor] = schema
        }
        if draft == .draft2020, let name = try schema["$dynamicAnchor"]?.string() {
            resource.anchors[Array(name.utf8)] = schema
            resource.dynamicAnchors[Array(name.utf8)] = schema
        }
        return resource
    }
}
