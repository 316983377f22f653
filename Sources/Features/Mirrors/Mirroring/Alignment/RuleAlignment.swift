import MartletBytes
import MartletMetadata

/// Brings ACLs and quotas in line with those of a mirror's source. A rule that this cluster had by itself is never
/// changed, and one that the source has from this cluster is not mirrored back.
public struct RuleAlignment {
    private let mirror: String
    private let settings: MirrorSettings
    private let survey: SourceSnapshot
    private let image: ClusterImage
    private let held: Set<MirroredRule>

    /// - Parameter image: has the mirrors of the survey's topics already.
    public init(of mirror: String, settings: MirrorSettings, survey: SourceSnapshot, image: ClusterImage) {
        self.mirror = mirror
        self.settings = settings
        self.survey = survey
        self.image = image
        held = image.mirrors.rules(of: mirror)
    }

    /// Each change of a rule, followed by the records that say whether the mirror holds the rule, and where it has come from.
    public var changes: [[MetadataRecord]] {
        (survey.acls.map(aclChanges) ?? []) + (survey.quotas.map(quotaChanges) ?? [])
    }

    /// The origins that a source's rule has once it is mirrored.
    private func origins(of rule: MirroredRule) -> Origins {
        (survey.origins[rule] ?? Origins(nil)).adding(survey.sourceCluster)
    }

    private func hasComeFromHere(_ rule: MirroredRule) -> Bool {
        survey.origins[rule]?.contains(survey.targetCluster) ?? false
    }

    /// - Parameter origins: nil if the rule is removed.
    private func hold(_ rule: MirroredRule, from origins: Origins?) -> [MetadataRecord] {
        guard let origins else { return [.mirror(.rule(mirror: mirror, rule, isHeld: false))] }
        return [.mirror(.rule(mirror: mirror, rule, isHeld: true)), .mirror(.ruleOrigins(rule, origins.text))]
    }

    /// Whether a rule that stays has other origins than are stored. Of several mirrors that hold it, only one says so.
    private func isOutdated(_ rule: MirroredRule, _ origins: Origins) -> Bool {
        image.mirrors.origins(of: rule) != origins.text && image.mirrors.holders(of: rule).first == mirror
    }

    private func aclChanges(_ source: [AclBinding]) -> [[MetadataRecord]] {
        let mirroredTopics = image.mirroredTopics(of: mirror)
        // A promoted topic belongs to this cluster, whatever becomes of its source.
        let promoted = Set(
            mirroredTopics.filter(\.mirrored.isPromoted).map { ResourcePattern(.topic, Name($0.topic.name)) })
        var wanted: [AclBinding: Origins] = [:]
        if settings.rules == .all {
            for rule in source where !hasComeFromHere(.acl(rule)) { wanted[rule] = origins(of: .acl(rule)) }
        } else {
            // The source forgets a group when its consumers have moved here with a promoted topic.
            let groups = Set(survey.groups + (promoted.isEmpty ? [] : heldGroups))
            wanted = covering(
                source, topics: mirroredTopics.map { ($0.mirrored.sourceName, $0.topic.name) }, groups: groups)
        }
        var gone: [AclBinding] = []
        for case .acl(let rule) in held where wanted[rule] == nil { gone.append(rule) }
        let new = Set(wanted.keys.filter { !image.acls.contains($0) })
        // If the changes take several rounds, no principal has more rights meanwhile than before or afterwards.
        let restrictions =
            new.filter { $0.permission == .deny }.sorted() + gone.filter { $0.permission == .allow }.sorted()
        let permissions =
            new.filter { $0.permission == .allow }.sorted() + gone.filter { $0.permission == .deny }.sorted()
        let outdated = wanted.filter { !new.contains($0.key) && isOutdated(.acl($0.key), $0.value) }
        return (restrictions + permissions + outdated.keys.sorted()).filter { !promoted.contains($0.pattern) }.map {
            rule in
            let change: [MetadataRecord] =
                outdated[rule] == nil ? [.acl(AclRecord(rule, isRemoval: !new.contains(rule)))] : []
            return change + hold(.acl(rule), from: wanted[rule])
        }
    }

    /// The selected groups for which the mirror has made rules.
    private var heldGroups: [String] {
        var groups: [String] = []
        for case .acl(let rule) in held where rule.pattern == ResourcePattern(.group, rule.pattern.name) {
            groups.append(rule.pattern.name.text)
        }
        return groups.filter(settings.groups.matches)
    }

    /// A prefix or a wildcard of the source would also cover this cluster's own topics and groups, so each rule is narrowed.
    private func covering(
        _ source: [AclBinding], topics: [(source: String, mirrored: String)], groups: Set<String>
    ) -> [AclBinding: Origins] {
        let index = AclsImage(source)
        let byPattern = Dictionary(grouping: source, by: \.pattern)
        let resources = topics.map { (ResourceType.topic, $0, $1) } + groups.map { (.group, $0, $0) }
        var rules: [AclBinding: Origins] = [:]
        // A rule for a group that is named `*` would be one for all groups.
        for (type, name, mirrored) in resources where mirrored != "*" {
            for rule in index.patterns(covering: type, Name(name)).flatMap({ byPattern[$0] ?? [] }) {
                // Otherwise a principal that may use any group at the source could overwrite a group of this cluster by
                // committing under its name.
                if type == .group, rule.pattern.isWildcard, rule.permission == .allow,
                    settings.groups.description == "*"
                {
                    continue
                }
                // Under another name it is a new rule, which the original here may not cover.
                if mirrored == name, hasComeFromHere(.acl(rule)) { continue }
                let narrowed = AclBinding(
                    rule.permission, rule.principal, rule.operation, ResourcePattern(type, Name(mirrored)),
                    host: rule.host)
                let way = origins(of: .acl(rule))
                rules[narrowed] = Origins.shorter(way, rules[narrowed] ?? way)
            }
        }
        return rules
    }

    private func quotaChanges(_ source: [ClientQuotaEntity: [String: Double]]) -> [[MetadataRecord]] {
        var changes: [[MetadataRecord]] = []
        var wanted: Set<MirroredRule> = []
        for (entity, values) in source {
            for (key, value) in values {
                let rule = MirroredRule.quota(entity, key: key)
                let present = image.quotas(of: entity)[key]
                guard !hasComeFromHere(rule) else { continue }
                wanted.insert(rule)
                let way = origins(of: rule)
                if present == nil || present != value && held.contains(rule) {
                    let record = MetadataRecord.clientQuota(ClientQuotaRecord(entity: entity, key: key, value: value))
                    changes.append([record] + hold(rule, from: way))
                } else if isOutdated(rule, way) {
                    changes.append(hold(rule, from: way))
                }
            }
        }
        for case .quota(let entity, let key) in held.subtracting(wanted) {
            let record = MetadataRecord.clientQuota(ClientQuotaRecord(entity: entity, key: key, value: nil))
            changes.append([record] + hold(.quota(entity, key: key), from: nil))
        }
        return changes
    }
}
