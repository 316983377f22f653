import MartletSchemaCore

/// A declared part of an object or a tuple.
enum Part: CustomStringConvertible {
    case property(ArraySlice<UInt8>)
    case item(Int)

    var description: String {
        switch self {
        case .property(let name): "the property \(quoted(name))"
        case .item(let position): "item \(position)"
        }
    }

    var step: PathStep {
        switch self {
        case .property(let name): .property(name)
        case .item(let position): .item(position)
        }
    }

    fileprivate var ruleName: String { if case .property = self { "PROPERTY" } else { "ITEM" } }
}

/// Whether a property must be there, as the names of rules spell it.
enum Presence: String {
    case optional = "OPTIONAL_PROPERTY"
    case required = "REQUIRED_PROPERTY"
    case requiredWithDefault = "REQUIRED_PROPERTY_WITH_DEFAULT"
}

/// A broken rule in words: an `Incompatibility` without its path. The names of rules are Confluent's, which speak of
/// the change from the writer's schema to the reader's.
struct Violation {
    let rule: String
    let problem: String
    let forReader: String
    let forWriter: String

    func incompatibility(at path: String) -> Incompatibility {
        Incompatibility(
            rule: rule, path: path, problem: problem, adviceForReader: forReader, adviceForWriter: forWriter)
    }

    static let tooComplex = Violation(
        rule: "SCHEMA_TOO_COMPLEX",
        problem: "the two schemas have too many combinations of subschemas to be compared",
        forReader: "keep the branches of \"oneOf\" and \"anyOf\" in their earlier order, or use fewer of them",
        forWriter: "keep the branches of \"oneOf\" and \"anyOf\" in their earlier order, or use fewer of them")

    static func typeChanged(_ read: String, _ written: String) -> Violation {
        Violation(
            rule: "TYPE_CHANGED",
            problem: "the writer declares \(written), which does not match the reader's declaration of \(read)",
            forReader: "keep the earlier declaration, alone or as one of the alternatives of an \"anyOf\"",
            forWriter: "keep the earlier declaration, or register the new type under a new subject")
    }

    static let integersOnly = Violation(
        rule: "TYPE_NARROWED",
        problem: "the reader takes only integers, but the writer may write fractions",
        forReader: "keep \"type\": \"number\"",
        forWriter: "keep \"type\": \"integer\"")

    static func keywordAdded(_ keyword: String, value: String) -> Violation {
        Violation(
            rule: ruleName(keyword) + "_ADDED",
            problem: "the reader demands \"\(keyword)\": \(value), which the writer does not promise",
            forReader: "remove \"\(keyword)\"",
            forWriter: "keep \"\(keyword)\": \(value)")
    }

    static func limitTightened(_ keyword: String, isUpper: Bool, _ read: String, _ written: String) -> Violation {
        Violation(
            rule: ruleName(keyword) + (isUpper ? "_DECREASED" : "_INCREASED"),
            problem: "the reader's \"\(keyword)\" of \(read) is stricter than the writer's of \(written)",
            forReader: "set \"\(keyword)\" to \(written) or \(isUpper ? "more" : "less")",
            forWriter: "set \"\(keyword)\" to \(read) or \(isUpper ? "less" : "more")")
    }

    static func divisorChanged(_ read: Divisor, _ written: Divisor) -> Violation {
        Violation(
            rule: written.divides(read.value) ? "MULTIPLE_OF_EXPANDED" : "MULTIPLE_OF_CHANGED",
            problem: "the reader takes only multiples of \(read.value), but the writer may write \(written.value)",
            forReader: "set \"multipleOf\" to \(written.value) or a divisor of it",
            forWriter: "set \"multipleOf\" to \(read.value) or a multiple of it")
    }

    static func patternChanged(_ read: String, _ written: String) -> Violation {
        Violation(
            rule: "PATTERN_CHANGED",
            problem: "the reader's pattern \(read) may refuse strings that match the writer's pattern \(written)",
            forReader: "keep the pattern \(written), or remove \"pattern\"",
            forWriter: "keep the pattern \(read)")
    }

    static func valuesMissing(_ values: String, isSubset: Bool) -> Violation {
        Violation(
            rule: isSubset ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED",
            problem: "the writer may write \(values), which the reader does not allow",
            forReader: "keep \(values) among the values of \"enum\"",
            forWriter: "allow only the earlier values, without \(values)")
    }

    static let negationExtended = Violation(
        rule: "NOT_TYPE_EXTENDED",
        problem: "the reader's \"not\" forbids values that the writer's does not",
        forReader: "let \"not\" forbid no more than before",
        forWriter: "let \"not\" forbid all that it forbade before")

    static func combinatorChanged(_ read: Combinator, _ written: Combinator) -> Violation {
        Violation(
            rule: "COMBINED_TYPE_CHANGED",
            problem: """
                the reader combines its subschemas as "\(read)" and the writer as "\(written)" (a list of types \
                counts as "anyOf", keywords side by side as "allOf")
                """,
            forReader: "keep the earlier form, or list the earlier subschemas in an \"anyOf\"",
            forWriter: "keep the earlier form")
    }

    static func conditionsAdded(_ conditions: String) -> Violation {
        Violation(
            rule: "PRODUCT_TYPE_EXTENDED",
            problem: "the reader has more conditions than the writer; these have no counterpart: \(conditions)",
            forReader: "remove the new conditions",
            forWriter: "keep all earlier conditions")
    }

    static func alternativesMissing(_ alternatives: String) -> Violation {
        Violation(
            rule: "SUM_TYPE_NARROWED",
            problem: "the writer has more alternatives than the reader; these have no counterpart: \(alternatives)",
            forReader: "keep all earlier alternatives",
            forWriter: "remove the new alternatives")
    }

    static func branchesChanged(_ read: String, _ written: String) -> Violation {
        Violation(
            rule: "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
            problem: """
                a part of the writer's declaration (\(written)) is not accepted by the remaining parts of the \
                reader's (\(read))
                """,
            forReader: "keep each earlier part, and change it only so that it allows more",
            forWriter: "keep each earlier part, and change it only so that it allows less")
    }

    static func required(_ name: String, isDeclared: Bool) -> Violation {
        Violation(
            rule: isDeclared ? "REQUIRED_ATTRIBUTE_ADDED" : "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
            problem: "the reader requires \(name), which the writer may leave out",
            forReader: "take \(name) out of \"required\", or give it a \"default\"",
            forWriter: "keep \(name) in \"properties\" and in \"required\"")
    }

    static func propertyAddedToOpenModel(_ name: String, _ presence: Presence) -> Violation {
        Violation(
            rule: presence.rawValue + "_ADDED_TO_OPEN_CONTENT_MODEL",
            problem: """
                the reader restricts \(name), but the writer may write any value under that name, because its object \
                is open: it neither declares \(name) nor has "additionalProperties": false
                """,
            forReader: """
                declare it without a type, as \(name): {}\(presence == .optional ? "" : " and not required"); or, if \
                no record so far has another kind of value under that name, close the object once: set the subject's \
                compatibility to NONE, register this schema with "additionalProperties": false, and set it to \
                BACKWARD (not transitive), after which optional properties can be added freely; or keep the object \
                open and use FORWARD, which allows new properties
                """,
            forWriter: "keep \(name) in \"properties\"; a producer may leave it out unless it is required")
    }

    static func itemAddedToOpenModel(_ position: Int) -> Violation {
        Violation(
            rule: "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
            problem: "the reader restricts item \(position), where the writer may write any value",
            forReader: "remove the schema of item \(position), or make it {}",
            forWriter: "keep the schema of item \(position)")
    }

    static func addedButNotCovered(_ part: Part) -> Violation {
        Violation(
            rule: part.ruleName + "_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            problem: """
                only the reader declares \(part), and it allows less than the writer's schema for undeclared ones
                """,
            forReader: "let \(part) allow all that the earlier schema allowed in its place",
            forWriter: "keep the declaration of \(part)")
    }

    static func removedButNotCovered(_ part: Part) -> Violation {
        Violation(
            rule: part.ruleName + "_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            problem: """
                only the writer declares \(part), and it allows more than the reader's schema for undeclared ones
                """,
            forReader: "keep the declaration of \(part)",
            forWriter: "let \(part) allow only what the earlier schema allowed in its place")
    }

    static func removedFromClosedModel(_ part: Part) -> Violation {
        Violation(
            rule: part.ruleName + "_REMOVED_FROM_CLOSED_CONTENT_MODEL",
            problem: "the writer may write \(part), but the reader is closed to what it does not declare",
            forReader: "keep the declaration of \(part)",
            forWriter: "remove \(part); or use the compatibility BACKWARD, and update consumers before producers")
    }

    static func undeclaredRestricted(_ keyword: String, isForbidden: Bool) -> Violation {
        Violation(
            rule: ruleName(keyword == "items" ? "additionalItems" : keyword) + (isForbidden ? "_REMOVED" : "_NARROWED"),
            problem: """
                the reader's "\(keyword)" \(isForbidden ? "forbids" : "restricts") undeclared content that the \
                writer may write
                """,
            forReader: """
                leave "\(keyword)" as it was; or, if no record so far has such content, register this one version \
                with the compatibility NONE
                """,
            forWriter: "keep \"\(keyword)\" as it was")
    }

    static let itemsAdded = Violation(
        rule: "SCHEMA_ADDED",
        problem: "the reader restricts the items, but the writer may write any",
        forReader: "remove \"items\"",
        forWriter: "keep \"items\"")

    static func dependentsRequired(_ name: String, _ dependents: String, change: String) -> Violation {
        Violation(
            rule: "DEPENDENCY_ARRAY_" + change,
            problem: "the reader requires \(dependents) wherever \(name) is present, and the writer does not",
            forReader: "remove \(dependents) from the dependencies of \(name)",
            forWriter: "keep \(dependents) among the dependencies of \(name)")
    }

    static func dependentSchemaAdded(_ name: String) -> Violation {
        Violation(
            rule: "DEPENDENCY_SCHEMA_ADDED",
            problem: "the reader applies another schema wherever \(name) is present, and the writer does not",
            forReader: "remove the dependent schema of \(name)",
            forWriter: "keep the dependent schema of \(name)")
    }

    /// `MAX_LENGTH` for `maxLength`.
    private static func ruleName(_ keyword: String) -> String {
        keyword.map { ($0.isUppercase ? "_" : "") + $0.uppercased() }.joined()
    }
}
