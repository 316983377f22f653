import MartletAuthorization
import MartletBytes
import MartletMetadata
import MartletNetworking

/// Finds the declarations that a cluster fulfils to the letter, but without the effect that they are written for.
struct EffectCheck {
    let declarations: Declarations
    let cluster: ClusterState

    // MARK: Obstacles

    /// An absent thing that the cluster lacks is normally the result of an earlier run. But if it is called `eve, mallory`,
    /// the run would report success while both users keep their access.
    var obstacles: [Plan.Obstacle] {
        var obstacles: [Plan.Obstacle] = []
        func refuse(_ missing: String, line: Int, because mistake: String?) {
            guard let mistake else { return }
            obstacles.append(
                Plan.Obstacle(line: line, reason: "there is no \(missing), so nothing is removed. \(mistake)"))
        }
        for user in declarations.users where user.presence == .absent && cluster.users[user.name] == nil {
            refuse("user '\(user.name)'", line: user.line, because: Misspelling(ofName: user.name.text)?.description)
        }
        for quota in declarations.quotas where quota.presence == .absent && cluster.quotas[quota.entity] == nil {
            refuse("such quota", line: quota.line, because: mistake(in: quota.entity))
        }
        for acl in declarations.acls where acl.presence == .absent {
            // It is enough that one of several roles applies to a resource.
            let sound = acl.rules.filter {
                mistake(in: $0) == nil || !cluster.authorizer.acls.spellings(of: $0).isEmpty
            }
            let soundPatterns = Set(sound.map(\.pattern))
            guard let rule = acl.rules.filter({ !soundPatterns.contains($0.pattern) }).min() else { continue }
            refuse("rule to \(rule.text)", line: acl.line, because: mistake(in: rule))
        }
        return obstacles
    }

    private func mistake(in rule: AclBinding) -> String? { rule.flaw ?? rule.misspelling?.description }

    private func mistake(in entity: ClientQuotaEntity) -> String? {
        if let address = entity[.address]?.name {
            return SocketAddress(address.text, port: 0) == nil ? "A quota is for a single IP address." : nil
        }
        return entity.parts.compactMap(\.name).compactMap { Misspelling(ofName: $0.text) }.first?.description
    }

    // MARK: Warnings

    func warnings(about changes: [Change]) -> [Plan.Warning] {
        let declaredUsers = Set(declarations.users.map(\.name))
        var warnings = Set(remainingAccess(after: changes) + similarGrants(after: changes) + similarUsers)
        for change in changes {
            guard let reason = doubt(about: change.action, declaredUsers: declaredUsers) else { continue }
            warnings.insert(Plan.Warning(line: change.line, reason: reason))
        }
        return warnings.sorted { ($0.line, $0.reason) < ($1.line, $1.reason) }
    }

    private func doubt(about action: Change.Action, declaredUsers: Set<Name>) -> String? {
        switch action {
        case .addRule(let rule) where rule.permission == .deny && !cluster.enforcesAcls,
            .removeRule(let rule) where rule.permission == .allow && !cluster.enforcesAcls:
            return Authorizer.observeModeWarning
        case .addRule(let rule) where rule.permission == .deny:
            if let warning = cluster.authorizer.superUserWarning(denying: rule.principal) { return warning }
            guard let user = rule.principal.passwordUser.map({ Name($0) }), !declaredUsers.contains(user),
                cluster.userNames?.contains(user) == false
            else { return nil }
            return
                "there is no user '\(user)' with a password. Unless that name logs in by other means, nobody is denied"
        case .addRule(let rule):
            return rule.misspelling.map { "this grant may match nothing. \($0)" }
        case .removeRule(let rule) where cluster.mirrored.contains(.acl(rule)):
            return "a mirror may add this rule again, unless you remove it at the source: \(rule.text)"
        case .alterQuota(let entity, let edits):
            if edits.contains(where: { $0.new == nil && cluster.mirrored.contains(.quota(entity, key: $0.name)) }) {
                return "a mirror may set this quota again, unless you remove it at the source"
            }
            guard cluster.quotas[entity] == nil else { return nil }
            return mistake(in: entity).map { "this quota may limit nobody. \($0)" }
        case .setPassword(let user, stored: nil):
            return Misspelling(ofName: user.text).map { "'\(user)' is a new user. \($0)" }
        default:
            return nil
        }
    }

    /// The grants that stay, and read like an absent one. They differ in case, in their Unicode form (which `String` ignores),
    /// or in having the literal name `orders*` instead of that prefix.
    private func similarGrants(after changes: [Change]) -> [Plan.Warning] {
        let declared = Set(declarations.acls.flatMap(\.rules))
        let kept = cluster.authorizer.applying(changes).acls.all.filter {
            $0.permission == .allow && !declared.contains($0)
        }
        let keptByText = Dictionary(grouping: kept) { $0.canonical.text.lowercased() }
        return declarations.acls.filter { $0.presence == .absent }.flatMap { acl in
            let similar = acl.rules.flatMap { keptByText[$0.canonical.text.lowercased()] ?? [] }
            return similar.map { rule in
                Plan.Warning(
                    line: acl.line, reason: "a similar rule with a \(rule.pattern.kind) pattern stays: \(rule.text)")
            }
        }
    }

    /// The users who stay, and differ from an absent one only in case or in their Unicode form.
    private var similarUsers: [Plan.Warning] {
        let kept = (cluster.userNames ?? []).subtracting(declarations.users.map(\.name))
        let keptByText = Dictionary(grouping: kept) { $0.text.lowercased() }
        return declarations.users.filter { $0.presence == .absent }.flatMap { user in
            let similar = keptByText[user.name.text.lowercased()] ?? []
            return similar.map { Plan.Warning(line: user.line, reason: "a user with a similar name stays: \($0)") }
        }
    }

    /// A grant that the file itself declares is no surprise.
    private func remainingAccess(after changes: [Change]) -> [Plan.Warning] {
        let after = cluster.authorizer.applying(changes)
        let declared = Set(declarations.acls.filter { $0.presence == .present }.flatMap(\.rules).map(Ruling.rule))
        var warnings: [Plan.Warning] = []
        for acl in declarations.acls where acl.presence == .absent {
            for rule in acl.rules {
                guard let ruling = after.remainingAccess(after: rule), !declared.contains(ruling) else { continue }
                warnings.append(
                    Plan.Warning(line: acl.line, reason: "\(rule.principal) still has access by: \(ruling)"))
            }
        }
        return warnings
    }
}
