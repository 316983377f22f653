import MartletTextFormats

/// The metadata and the rules that go with a schema. The registry keeps them for serializers, and runs no rule itself.
package struct DataContract: Equatable, Sendable {
    package var metadata: SchemaMetadata?
    package var ruleSet: RuleSet?

    package init(metadata: SchemaMetadata? = nil, ruleSet: RuleSet? = nil) {
        self.metadata = metadata
        self.ruleSet = ruleSet
    }

    /// This contract with everything that `other` says on top of it.
    package func overridden(by other: DataContract) -> DataContract {
        DataContract(
            metadata: other.metadata.map { metadata?.overridden(by: $0) ?? $0 } ?? metadata,
            ruleSet: other.ruleSet.map { ruleSet?.overridden(by: $0) ?? $0 } ?? ruleSet)
    }

    /// This contract without what differs from version to version, and without empty metadata.
    package var significant: DataContract {
        var contract = self
        contract.metadata?.properties[SchemaMetadata.versionProperty] = nil
        if contract.metadata == SchemaMetadata() { contract.metadata = nil }
        return contract
    }

    /// What the contract adds to the bytes from which a GUID is made.
    package var digestInput: String {
        [metadata?.digestInput, ruleSet?.digestInput].compactMap { $0.map { "\u{1}" + $0 } }.joined()
    }
}

extension DataContract {
    /// Reads the members with these names.
    package init(_ json: JSON, metadata: String = "metadata", ruleSet: String = "ruleSet") throws(RegistryError) {
        if let object = try json.member(metadata, \.asObject) { self.metadata = try SchemaMetadata(object) }
        if let object = try json.member(ruleSet, \.asObject) { self.ruleSet = try RuleSet(object) }
    }
}

package struct SchemaMetadata: Equatable, Sendable {
    /// Where a schema has this property, the registry sets it to the number of the version.
    package static let versionProperty = "confluent:version"

    /// By the path of a field.
    package var tags: [String: Set<String>] = [:]
    package var properties: [String: String] = [:]
    /// The names of properties that are secrets.
    package var sensitive: Set<String> = []

    package init(tags: [String: Set<String>] = [:], properties: [String: String] = [:], sensitive: Set<String> = []) {
        self.tags = tags
        self.properties = properties
        self.sensitive = sensitive
    }

    fileprivate func overridden(by other: SchemaMetadata) -> SchemaMetadata {
        SchemaMetadata(
            tags: tags.merging(other.tags) { $1 }, properties: properties.merging(other.properties) { $1 },
            sensitive: sensitive.union(other.sensitive))
    }

    package var json: JSON {
        JSON(members: [
            "tags": .sorted(tags.mapValues { .sorted($0) ?? .array([]) }),
            "properties": .sorted(properties.mapValues(JSON.string)), "sensitive": .sorted(sensitive),
        ])
    }

    fileprivate var digestInput: String { json.digestOfValues }
}

extension SchemaMetadata {
    fileprivate init(_ json: JSON) throws(RegistryError) {
        tags = try json.member("tags") { $0.dictionary(\.stringSet) } ?? [:]
        properties = try json.member("properties") { $0.dictionary(\.scalarText) } ?? [:]
        sensitive = try json.member("sensitive", \.stringSet) ?? []
    }
}

package struct RuleSet: Equatable, Sendable {
    /// The lists of a rule set, and the modes that their rules may have.
    private static let lists = [
        (name: "migrationRules", modes: ["UPGRADE", "DOWNGRADE", "UPDOWN"]),
        (name: "domainRules", modes: ["WRITE", "READ", "WRITEREAD"]),
        (name: "encodingRules", modes: ["WRITE", "READ", "WRITEREAD"]),
    ]

    /// The rules of each of `lists`, with their members in one order.
    private var rules: [[JSON]] = lists.map { _ in [] }
    private var enableAt: String?

    fileprivate init(_ json: JSON) throws(RegistryError) {
        for (index, list) in RuleSet.lists.enumerated() {
            for rule in try json.member(list.name, \.elements) ?? [] { rules[index].append(try RuleSet.ordered(rule)) }
        }
        enableAt = try json.member("enableAt", \.stringValue)
    }

    private static func ordered(_ rule: JSON) throws(RegistryError) -> JSON {
        func text(_ name: String) throws(RegistryError) -> JSON? {
            try rule.member(name, \.stringValue).map(JSON.string)
        }
        let parameters = try rule.member("params") { $0.dictionary(\.scalarText) } ?? [:]
        return JSON(members: [
            "name": try text("name"), "doc": try text("doc"), "kind": try text("kind") ?? .string("TRANSFORM"),
            "mode": try text("mode") ?? .string("WRITEREAD"), "type": try text("type"),
            "tags": .sorted(try rule.member("tags", \.stringSet) ?? []),
            "params": .sorted(parameters.mapValues(JSON.string)), "expr": try text("expr"),
            "onSuccess": try text("onSuccess"), "onFailure": try text("onFailure"),
            "disabled": .bool(try rule.member("disabled", \.boolValue) ?? false),
        ])
    }

    /// Refuses what no serializer could run.
    package func check() throws(RegistryError) {
        var names: Set<String> = []
        for (list, rules) in zip(RuleSet.lists, rules) {
            for rule in rules {
                guard let name = rule["name"]?.stringValue, rule["type"] != nil, names.insert(name).inserted else {
                    throw RegistryError(.invalidRuleSet, "Each rule needs a type, and a name of its own.")
                }
                guard list.modes.contains(rule["mode"]?.stringValue ?? "") else {
                    let modes = list.modes.joined(separator: ", ")
                    throw RegistryError(.invalidRuleSet, "The mode of the rule '\(name)' has to be one of \(modes).")
                }
            }
        }
    }

    fileprivate func overridden(by other: RuleSet) -> RuleSet {
        var merged = other
        merged.enableAt = other.enableAt ?? enableAt
        merged.rules = zip(rules, other.rules).map { own, others in
            let replaced = Set(others.map { $0["name"]?.stringValue })
            return own.filter { !replaced.contains($0["name"]?.stringValue) } + others
        }
        return merged
    }

    package var json: JSON {
        let lists = zip(RuleSet.lists, rules).filter { !$1.isEmpty }.map { JSON.Member($0.name, .array($1)) }
        return .object(lists + (enableAt.map { [JSON.Member("enableAt", .string($0))] } ?? []))
    }

    fileprivate var digestInput: String { rules.joined().map(\.digestOfValues).joined() + (enableAt ?? "") }
}

extension JSON {
    fileprivate var scalarText: String? { stringValue ?? (members == nil && elements == nil ? description : nil) }

    fileprivate var stringSet: Set<String>? {
        guard let elements, elements.allSatisfy({ $0.stringValue != nil }) else { return nil }
        return Set(elements.compactMap(\.stringValue))
    }

    fileprivate func dictionary<Value>(_ convert: (JSON) -> Value?) -> [String: Value]? {
        guard let members else { return nil }
        let pairs = members.compactMap { member in convert(member.value).map { (member.name, $0) } }
        return pairs.count == members.count ? Dictionary(pairs) { $1 } : nil
    }

    /// nil for an empty set.
    fileprivate static func sorted(_ set: Set<String>) -> JSON? {
        set.isEmpty ? nil : .array(set.sorted().map(JSON.string))
    }

    /// nil for an empty dictionary.
    fileprivate static func sorted(_ members: [String: JSON]) -> JSON? {
        members.isEmpty ? nil : .object(members.sorted { $0.key < $1.key }.map { Member($0.key, $0.value) })
    }

    /// All names and strings within the values of an object, one after the other.
    fileprivate var digestOfValues: String { (members ?? []).map(\.value.flattened).joined() }

    private var flattened: String {
        switch self {
        case .string(let text), .number(let text): text
        case .bool(true): "\u{1}"
        case .bool(false), .null: ""
        case .array(let elements): elements.map(\.flattened).joined()
        case .object(let members): members.map { $0.name + $0.value.flattened }.joined()
        }
    }
}
