import MartletMetadata

/// Plans the changes of quotas.
struct QuotaPlanner {
    let cluster: ClusterState
    let prunes: Bool

    func add(_ declared: QuotaDeclaration, to plan: inout Plan) {
        let existing = cluster.quotas[declared.entity] ?? [:]
        let isAbsent = declared.presence == .absent
        let wanted = isAbsent ? [:] : declared.limits
        var edits: [Edit<Double>] = []
        for name in Set(existing.keys).union(wanted.keys).sorted() {
            let isMirrored = cluster.mirrored.contains(.quota(declared.entity, key: name))
            if existing[name] == wanted[name], !isMirrored { continue }
            if let old = existing[name], wanted[name] == nil, !isAbsent, !prunes {
                plan.leftovers.append(.limit(declared.entity, name: name, value: old))
            } else {
                edits.append(Edit(name: name, old: existing[name], new: wanted[name]))
            }
        }
        guard !edits.isEmpty else { return }
        let action = Change.Action.alterQuota(declared.entity, edits)
        plan.changes.append(Change(action: action, line: declared.line, risks: isAbsent ? [.deletion] : []))
    }
}
