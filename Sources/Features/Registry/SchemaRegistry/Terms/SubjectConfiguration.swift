import MartletRegistryProtocol
import MartletTextFormats

/// What may be written to a subject or a context.
enum RegistryMode: String, Sendable {
    case readWrite = "READWRITE"
    case readOnly = "READONLY"
    /// Read-only, whatever the subjects below say.
    case readOnlyOverride = "READONLY_OVERRIDE"
    /// Schemas come with their ids, and their compatibility is not checked.
    case importing = "IMPORT"
}

/// The settings of a subject or a context, as far as they are set.
struct SubjectConfiguration: Equatable, Sendable {
    /// Requests call this setting `compatibility`.
    static let levelName = "compatibilityLevel"
    private static let names = [
        "alias", "normalize", levelName, "compatibilityGroup", "defaultMetadata", "overrideMetadata", "defaultRuleSet",
        "overrideRuleSet", "validateNewSchemas",
        // These are kept for tools that set them, and have no effect.
        "aliasForDeks", "validateFields", "validateRules", "compatibilityPolicy",
    ]

    private(set) var json = JSON.object([])
    private(set) var level = CompatibilityLevel.backward
    /// The subject that requests for this one go to.
    private(set) var alias: String?
    private(set) var normalizes = false
    /// Whether a new version has to pass `ParsedSchema.validateAsNew`.
    private(set) var validatesNewSchemas = true
    /// The metadata property that versions must share in order to be compared.
    private(set) var compatibilityGroup: String?
    /// Lie below and above the contract of each new version.
    private(set) var defaults = DataContract()
    private(set) var overrides = DataContract()

    init() {}

    /// Reads the known members. Of several with one name the last counts, and null unsets it.
    init(_ settings: JSON) throws(RegistryError) {
        json = .object(
            SubjectConfiguration.names.compactMap { name in
                settings[name].flatMap { $0 == .null ? nil : JSON.Member(name, $0) }
            })
        if let name = json[SubjectConfiguration.levelName] {
            guard let level = name.stringValue.flatMap({ CompatibilityLevel(rawValue: $0.uppercased()) }) else {
                let levels = CompatibilityLevel.allCases.map(\.rawValue).joined(separator: ", ")
                throw RegistryError(
                    .invalidCompatibilityLevel, "Invalid compatibility level. Valid values are \(levels)")
            }
            self.level = level
            json = described
        }
        alias = try json.member("alias", \.stringValue)
        normalizes = try json.member("normalize", \.boolValue) ?? false
        validatesNewSchemas = try json.member("validateNewSchemas", \.boolValue) ?? true
        compatibilityGroup = try json.member("compatibilityGroup", \.stringValue)
        defaults = try DataContract(json, metadata: "defaultMetadata", ruleSet: "defaultRuleSet")
        overrides = try DataContract(json, metadata: "overrideMetadata", ruleSet: "overrideRuleSet")
    }

    var prescribesContract: Bool { defaults != DataContract() || overrides != DataContract() }

    /// The settings with the level, also where that is not set.
    var described: JSON {
        let others = (json.members ?? []).filter { $0.name != SubjectConfiguration.levelName }
        return .object(others + [JSON.Member(SubjectConfiguration.levelName, .string(level.rawValue))])
    }

    func overridden(by other: SubjectConfiguration) -> SubjectConfiguration {
        guard let merged = try? SubjectConfiguration(json + other.json) else {
            preconditionFailure("each setting was valid by itself")
        }
        return merged
    }
}
