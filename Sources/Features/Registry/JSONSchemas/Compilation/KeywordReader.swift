import MartletSchemaCore
import MartletTextFormats

/// Reads those keywords of one subschema that apply only to numbers, strings, arrays or objects.
struct KeywordReader {
    let schema: Location
    let draft: Draft
    let patterns: PatternCompiler
    let node: (Location) -> NodeIndex

    func constraints() throws(SchemaError) -> [Constraint] {
        try [number(), string(), array(), object()].compactMap { $0 }
    }

    private func number() throws(SchemaError) -> Constraint? {
        var keywords = NumberKeywords()
        for bound in Bound.allCases {
            var limit = schema[bound.rawValue]
            if draft == .draft4, bound == .exclusiveMaximum || bound == .exclusiveMinimum {
                limit = try limit?.boolean() == true ? schema[bound.isUpper ? "maximum" : "minimum"] : nil
            }
            if let limit { keywords.bounds.append((bound, try limit.number())) }
        }
        if let keyword = schema["multipleOf"] {
            guard let divisor = Divisor(try keyword.number()) else {
                throw keyword.error("must be greater than 0, with at most \(Divisor.maximumDigits) significant digits")
            }
            keywords.multipleOf = divisor
        }
        return keywords.bounds.isEmpty && keywords.multipleOf == nil ? nil : .number(keywords)
    }

    private func string() throws(SchemaError) -> Constraint? {
        guard hasAny(of: ["minLength", "maxLength", "pattern", "format"]) else { return nil }
        var keywords = StringKeywords(length: try limits("Length"))
        if let keyword = schema["pattern"] {
            keywords.pattern = try patterns.compile(Array(keyword.string().utf8), at: keyword)
        }
        _ = try schema["format"]?.string()
        return keywords.length.isUnlimited && keywords.pattern == nil ? nil : .string(keywords)
    }

    private func array() throws(SchemaError) -> Constraint? {
        guard
            hasAny(of: [
                "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains", "minItems", "maxItems",
                "uniqueItems",
            ])
        else { return nil }
        var keywords = ArrayKeywords(count: try limits("Items"))
        if let tuple = schema["items"], tuple.value.elements != nil {
            guard draft < .draft2020 else {
                throw tuple.error("must be one schema; draft 2020-12 has \"prefixItems\" for tuples")
            }
            keywords.prefix = tuple.children.map(node)
            keywords.additionalKeyword = "additionalItems"
        } else if draft == .draft2020 {
            keywords.prefix = try schema["prefixItems"]?.items().map(node) ?? []
        } else {
            keywords.ineffectiveAdditional = subschema("additionalItems")
        }
        keywords.additional = subschema(keywords.additionalKeyword)
        keywords.unevaluated = subschema("unevaluatedItems", since: .draft2019)
        keywords.contains = subschema("contains", since: .draft6)
        if draft >= .draft2019, keywords.contains != nil {
            keywords.containsCount = try limits("Contains")
            keywords.containsCount.minimum = keywords.containsCount.minimum ?? 1
        }
        keywords.containsEvaluates = draft == .draft2020
        keywords.isUnique = try schema["uniqueItems"]?.boolean() ?? false
        return .array(keywords)
    }

    private func object() throws(SchemaError) -> Constraint? {
        guard
            hasAny(of: [
                "properties", "required", "additionalProperties", "patternProperties", "unevaluatedProperties",
                "propertyNames", "minProperties", "maxProperties", "dependencies", "dependentRequired",
                "dependentSchemas",
            ])
        else { return nil }
        var keywords = ObjectKeywords(count: try limits("Properties"))
        try readNamedProperties(into: &keywords)
        for member in try members("patternProperties") {
            keywords.patterns.append((try patterns.compile(member.name, at: member), node(member)))
        }
        keywords.additional = subschema("additionalProperties")
        keywords.unevaluated = subschema("unevaluatedProperties", since: .draft2019)
        keywords.propertyNames = subschema("propertyNames", since: .draft6)
        return .object(keywords)
    }

    private func readNamedProperties(into keywords: inout ObjectKeywords) throws(SchemaError) {
        let dependencies = try members("dependencies")
        let schemas =
            try dependencies.filter { $0.value.elements == nil } + members("dependentSchemas", since: .draft2019)
        let lists =
            try dependencies.filter { $0.value.elements != nil } + members("dependentRequired", since: .draft2019)
        let dependents = try lists.map { list throws(SchemaError) in try list.propertyNames() }

        var properties: [[UInt8]: ObjectKeywords.Property] = [:]
        for name in (schemas + lists).map(\.name) + dependents.joined() { properties[name] = .init() }
        for member in try members("properties") { properties[member.name] = .init(schema: node(member)) }
        for name in try schema["required"]?.propertyNames() ?? [] {
            properties[name, default: .init()].isRequired = true
        }

        let table = ByteTable(properties)
        let position = { (name: [UInt8]) in table.index(of: name[...]) }
        keywords.properties = table
        keywords.required = table.values.indices.filter { table.values[$0].isRequired }
        keywords.dependentSchemas = schemas.compactMap { member in position(member.name).map { ($0, node(member)) } }
        keywords.dependentRequired = zip(lists, dependents).compactMap { member, names in
            position(member.name).map { ($0, names.compactMap(position)) }
        }
    }

    private func hasAny(of keywords: [String]) -> Bool { keywords.contains { schema[$0] != nil } }

    private func subschema(_ keyword: String, since first: Draft = .draft4) -> NodeIndex? {
        draft >= first ? schema[keyword].map(node) : nil
    }

    private func members(_ keyword: String, since first: Draft = .draft4) throws(SchemaError) -> [Location] {
        draft >= first ? try schema[keyword]?.members() ?? [] : []
    }

    private func limits(_ suffix: String) throws(SchemaError) -> CountLimits {
        try CountLimits(minimum: schema["min" + suffix]?.count(), maximum: schema["max" + suffix]?.count())
    }
}
