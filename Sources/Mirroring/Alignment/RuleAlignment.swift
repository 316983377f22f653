import Bytes
import Metadata

/// Brings ACLs and quotas in line with those of a mirror's source. A rule that this cluster had by itself is never changed.
public struct RuleAlignment {
    private let mirror: String
    private let settings: MirrorSettings
    private let survey: SourceSurvey
    private let image: ClusterImage
    private let held: Set<CopiedRule>

    /// - Parameter image: has the copies of the survey's topics already.
    public init(of mirror: String, _ settings: MirrorSettings, _ survey: SourceSurvey, _ image: ClusterImage) {
        (self.mirror, self.settings, self.survey, self.image) = (mirror, settings, survey, image)
        held = image.mirrors.rules(of: mirror)
    }

    /// Each change of a rule, followed by the record that says whether the mirror holds the rule.
    public var changes: [[MetadataRecord]] {
        (survey.acls.map(aclChanges) ?? []) + (survey.quotas.map(quotaChanges) ?? [])
    }

    private func aclChanges(_ source: [AclBinding]) -> [[MetadataRecord]] {
        let copies = image.copies(of: mirror)
        let wanted =
            settings.rules == .all ? Set(source) : covering(source, copies.map { ($0.copy.sourceName, $0.topic.name) })
        // A promoted topic belongs to this cluster, whatever becomes of its source.
        let promoted = Set(copies.filter(\.copy.isPromoted).map { ResourcePattern(.topic, Name($0.topic.name)) })
        var gone: [AclBinding] = []
        for case .acl(let rule) in held where !wanted.contains(rule) { gone.append(rule) }
        let new = wanted.filter { !image.acls.contains($0) }
        // If the changes take several rounds, nobody has more rights meanwhile than before or afterwards.
        let restrictions =
            new.filter { $0.permission == .deny }.sorted() + gone.filter { $0.permission == .allow }.sorted()
        let permissions =
            new.filter { $0.permission == .allow }.sorted() + gone.filter { $0.permission == .deny }.sorted()
        return (restrictions + permissions).filter { !promoted.contains($0.pattern) }.map { rule in
            let isNew = new.contains(rule)
            return [
                .acl(AclRecord(rule, isRemoval: !isNew)), .mirror(.rule(mirror: mirror, .acl(rule), isHeld: isNew)),
            ]
        }
    }

    /// A prefix or a wildcard of the source would also cover this cluster's own topics and groups, so each rule is narrowed.
    private func covering(_ source: [AclBinding], _ topics: [(source: String, copy: String)]) -> Set<AclBinding> {
        let (index, byPattern) = (AclsImage(source), Dictionary(grouping: source, by: \.pattern))
        let resources = topics.map { (ResourceType.topic, $0, $1) } + survey.groups.map { (.group, $0, $0) }
        var rules: Set<AclBinding> = []
        // A rule for a group that is named `*` would be one for all groups.
        for (type, name, copy) in resources where copy != "*" {
            for rule in index.patterns(covering: type, Name(name)).flatMap({ byPattern[$0] ?? [] }) {
                // Whoever may use any group at the source could else choose a group of this cluster, by committing under its name.
                if type == .group, rule.pattern.isWildcard, rule.permission == .allow,
                    settings.groups.description == "*"
                {
                    continue
                }
                rules.insert(
                    AclBinding(
                        rule.permission, rule.principal, rule.operation, ResourcePattern(type, Name(copy)),
                        host: rule.host))
            }
        }
        return rules
    }

    private func quotaChanges(_ source: [ClientQuotaEntity: [String: Double]]) -> [[MetadataRecord]] {
        var changes: [[MetadataRecord]] = []
        func set(_ entity: ClientQuotaEntity, _ key: String, _ value: Double?) {
            changes.append([
                .clientQuota(ClientQuotaRecord(entity: entity, key: key, value: value)),
                .mirror(.rule(mirror: mirror, .quota(entity, key: key), isHeld: value != nil)),
            ])
        }
        for (entity, values) in source {
            for (key, value) in values where value.isFinite && value > 0 {
                let present = image.quotas(of: entity)[key]
                if present == nil || present != value && held.contains(.quota(entity, key: key)) {
                    set(entity, key, value)
                }
            }
        }
        for case .quota(let entity, let key) in held where source[entity]?[key] == nil { set(entity, key, nil) }
        return changes
    }
}
