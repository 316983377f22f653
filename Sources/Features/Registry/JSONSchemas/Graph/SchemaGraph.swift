/// A position in `SchemaGraph.nodes`.
typealias NodeIndex = Int

/// A compiled schema with all that it refers to. The differences between the drafts are gone.
struct SchemaGraph {
    static let root: NodeIndex = 0

    var nodes: [Node] = []
    /// For each schema resource that has dynamic anchors, their nodes by the number of their name.
    var dynamicAnchors: [[Int: NodeIndex]] = []
    /// They are kept apart from the nodes, which validation copies.
    var sampleHints: [NodeIndex: SampleHints] = [:]
}

/// One subschema.
struct Node {
    /// Nil if there is no `type`; empty for the schema `false`.
    var types: Types?
    /// Those for arrays and objects come last, because `unevaluated…` depends on all the others.
    var constraints: [Constraint] = []
    /// The position in `SchemaGraph.dynamicAnchors` of the resource around this node.
    var dynamicScope: Int?
    var hasUnevaluatedKeyword = false
    var hasDefault = false
    /// Whether Kafka Connect marked it with `"connect.type": "bytes"`.
    var isConnectBytes = false
}

/// A keyword, or a group of keywords that work together.
enum Constraint {
    case reference(NodeIndex)
    case dynamicReference(anchor: Int, fallback: NodeIndex)
    case negation(NodeIndex)
    /// `enum` or `const`: the text of each value by its `Instance.appendFingerprint`.
    case enumeration(ByteTable<String>)
    /// `distinct` is `branches` without those that repeat the text of an earlier one.
    case combination(Combinator, branches: [NodeIndex], distinct: [NodeIndex])
    indirect case conditional(if: NodeIndex, then: NodeIndex?, else: NodeIndex?)
    indirect case number(NumberKeywords)
    indirect case string(StringKeywords)
    indirect case array(ArrayKeywords)
    indirect case object(ObjectKeywords)

    /// The subschemas that apply to the value itself instead of a part of it.
    var inPlaceSubschemas: [NodeIndex] {
        switch self {
        case .reference(let node), .dynamicReference(_, let node), .negation(let node): [node]
        case .combination(_, let branches, _): branches
        case .conditional(let condition, let then, let otherwise): [condition, then, otherwise].compactMap { $0 }
        case .object(let keywords): keywords.dependentSchemas.map(\.schema)
        case .enumeration, .number, .string, .array: []
        }
    }
}

enum Combinator: String, CaseIterable {
    case allOf, anyOf, oneOf
}

/// Inclusive limits of a count, such as `minItems` and `maxItems`.
struct CountLimits {
    var minimum: Int?
    var maximum: Int?

    var isUnlimited: Bool { minimum == nil && maximum == nil }
}

enum Bound: String, CaseIterable {
    case maximum, minimum, exclusiveMaximum, exclusiveMinimum

    var isUpper: Bool { self == .maximum || self == .exclusiveMaximum }

    func admits(_ number: Number, limit: Number) -> Bool {
        switch self {
        case .maximum: number <= limit
        case .minimum: number >= limit
        case .exclusiveMaximum: number < limit
        case .exclusiveMinimum: number > limit
        }
    }
}

struct NumberKeywords {
    var bounds: [(bound: Bound, limit: Number)] = []
    var multipleOf: Divisor?
}

struct StringKeywords {
    var length = CountLimits()
    var pattern: Pattern?
}

struct ArrayKeywords {
    var count = CountLimits()
    /// The schemas of a tuple: `prefixItems`, or `items` as an array.
    var prefix: [NodeIndex] = []
    /// The schema of the items after `prefix`.
    var additional: NodeIndex?
    /// The keyword for `additional`, which depends on the draft.
    var additionalKeyword = "items"
    /// `additionalItems` without a tuple. It has no effect on validation, but Confluent compares it.
    var ineffectiveAdditional: NodeIndex?
    var unevaluated: NodeIndex?
    var contains: NodeIndex?
    var containsCount = CountLimits()
    /// Whether items that match `contains` count as evaluated, as they do since 2020-12.
    var containsEvaluates = false
    var isUnique = false
}

struct ObjectKeywords {
    struct Property {
        var schema: NodeIndex?
        var isRequired = false
    }

    var count = CountLimits()
    /// Every name that one of the keywords mentions. The three lists below hold positions in this table.
    var properties = ByteTable<Property>([:])
    var required: [Int] = []
    var dependentRequired: [(property: Int, required: [Int])] = []
    var dependentSchemas: [(property: Int, schema: NodeIndex)] = []
    var patterns: [(pattern: Pattern, schema: NodeIndex)] = []
    var additional: NodeIndex?
    var unevaluated: NodeIndex?
    var propertyNames: NodeIndex?
}
