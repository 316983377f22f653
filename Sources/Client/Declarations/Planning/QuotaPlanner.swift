import MartletBytes
import MartletMetadata
import MartletNetworking

/// Plans the changes of quotas.
struct QuotaPlanner {
    private let cluster: ClusterState
    private let ownership: Ownership
    private let prunes: Bool
    /// The stored entities, by their canonical form.
    private let spellings: [ClientQuotaEntity: [ClientQuotaEntity]]

    init(cluster: ClusterState, ownership: Ownership, prunes: Bool) {
        self.cluster = cluster
        self.ownership = ownership
        self.prunes = prunes
        let stored = cluster.quotas.keys.sorted { $0[.address]?.name ?? "" < $1[.address]?.name ?? "" }
        spellings = Dictionary(grouping: stored, by: \.canonical)
    }

    func add(_ declarations: Declarations, to plan: inout Plan) {
        var unnamed = Set(cluster.quotas.keys)
        for declared in declarations.quotas + unlistedQuotas(of: declarations) {
            for entity in spellings[declared.entity.canonical] ?? [declared.entity] {
                add(declared, storedAs: entity, to: &plan)
                unnamed.remove(entity)
            }
        }
        for entity in unnamed.sorted(by: { $0.order.lexicographicallyPrecedes($1.order) }) {
            addFormerLimits(of: entity, to: &plan)
        }
    }

    /// Removes the limits that the file has set for an entity which it no longer names. Those of others stay.
    private func addFormerLimits(of entity: ClientQuotaEntity, to plan: inout Plan) {
        let existing = cluster.quotas[entity] ?? [:]
        let own = existing.filter { ownership.isOwn(.quota(entity, key: $0.key)) }.sorted { $0.key < $1.key }
        guard !own.isEmpty else { return }
        guard prunes else {
            plan.leftovers += own.map { .limit(entity, name: $0.key, value: $0.value) }
            return
        }
        var edits: [Edit<Double>] = []
        for (name, value) in own {
            edits += prune(name, value: value, of: entity, line: Ownership.lineOfFile, in: &plan)
        }
        guard !edits.isEmpty else { return }
        plan.changes.append(Change(action: .alterQuota(entity, edits), line: Ownership.lineOfFile))
    }

    /// Returns the removal of a limit. If another file has it too, this file only gives it up, and the result is empty.
    private func prune(
        _ name: String, value: Double, of entity: ClientQuotaEntity, line: Int, in plan: inout Plan
    ) -> [Edit<Double>] {
        let rule = MirroredRule.quota(entity, key: name)
        let removal = Edit(name: name, old: value, new: nil)
        let parts = entity.parts.map { "\($0.kind.name) \($0.name?.text ?? "(default)")" }
        let text = "\(name) of \(parts.joined(separator: ", "))"
        guard let warning = ownership.warning(ifShared: rule, called: text, line: line) else { return [removal] }
        plan.warnings.append(warning)
        if ownership.isOwn(rule) { plan.claims.append(Change(action: .alterQuota(entity, [removal]), line: line)) }
        return []
    }

    /// A quota of a declared user that the file leaves out counts as declared without limits.
    private func unlistedQuotas(of declarations: Declarations) -> [QuotaDeclaration] {
        let listed = Set(declarations.quotas.map(\.entity))
        let unlisted = cluster.quotas.keys.filter { !listed.contains($0) }
        let byUser = Dictionary(grouping: unlisted) { $0[.user]?.name }
        return declarations.users.flatMap { user -> [QuotaDeclaration] in
            let entities = byUser[user.name] ?? []
            return entities.sorted { $0.clientOrder < $1.clientOrder }.map { entity in
                QuotaDeclaration(line: user.line, entity: entity, presence: .present, limits: [:])
            }
        }
    }

    private func add(_ declared: QuotaDeclaration, storedAs entity: ClientQuotaEntity, to plan: inout Plan) {
        let existing = cluster.quotas[entity] ?? [:]
        let isAbsent = declared.presence == .absent
        let wanted = isAbsent ? [:] : declared.limits
        var edits: [Edit<Double>] = []
        var claims: [Edit<Double>] = []
        for name in Set(existing.keys).union(wanted.keys).sorted() {
            let isMirrored = cluster.mirrored.contains(.quota(entity, key: name))
            if existing[name] == wanted[name], !isMirrored {
                guard ownership.needsClaim(.quota(entity, key: name)) else { continue }
                claims.append(Edit(name: name, old: existing[name], new: wanted[name]))
            } else if let old = existing[name], wanted[name] == nil, !isAbsent {
                if prunes {
                    edits += prune(name, value: old, of: entity, line: declared.line, in: &plan)
                } else {
                    plan.leftovers.append(.limit(entity, name: name, value: old))
                }
            } else {
                edits.append(Edit(name: name, old: existing[name], new: wanted[name]))
            }
        }
        if !claims.isEmpty { plan.claims.append(Change(action: .alterQuota(entity, claims), line: declared.line)) }
        guard !edits.isEmpty else { return }
        let action = Change.Action.alterQuota(entity, edits)
        plan.changes.append(Change(action: action, line: declared.line, risks: isAbsent ? [.deletion] : []))
    }
}

extension ClientQuotaEntity {
    /// Sorts the entities of one user: without a client id, with the default one, and then by name.
    fileprivate var clientOrder: (Int, Name) { (parts.count, self[.clientId]?.name ?? "") }

    fileprivate var order: [String] { parts.flatMap { [$0.kind.name, $0.name?.text ?? ""] } }

    /// Equal for all entities that differ only in how they spell one address.
    package var canonical: ClientQuotaEntity {
        guard let address = self[.address]?.name else { return self }
        return ClientQuotaEntity([Part(kind: .address, name: Name(canonicalHost(address.text)))])
    }
}
