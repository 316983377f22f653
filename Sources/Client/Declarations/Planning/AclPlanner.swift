import MartletAuthorization
import MartletBytes
import MartletMetadata

/// Plans the changes of ACLs.
struct AclPlanner {
    let cluster: ClusterState
    let ownership: Ownership
    let prunes: Bool

    func add(_ declarations: Declarations, to plan: inout Plan) {
        var declared: Set<AclBinding> = []
        for declaration in declarations.acls {
            if !cluster.hasSubjectAcls, declaration.rules.contains(where: { $0.pattern.type == .subject }) {
                let reason = "only brokers of Martlet have ACLs for subjects"
                plan.obstacles.append(Plan.Obstacle(line: declaration.line, reason: reason))
            }
            let isAbsent = declaration.presence == .absent
            let rules =
                isAbsent ? Set(declaration.rules.flatMap(cluster.authorizer.acls.spellings(of:))) : declaration.rules
            for rule in rules.subtracting(declared).sorted() {
                if isAbsent {
                    plan.changes.append(Change(action: .removeRule(rule), line: declaration.line, risks: [.deletion]))
                } else if !cluster.authorizer.acls.contains(rule) || cluster.mirrored.contains(.acl(rule)) {
                    if rule.isForSubnet, !cluster.hasSubnetAcls {
                        let reason = "a rule for a subnet needs the feature metadata.version 4.4: \(rule.text)"
                        plan.obstacles.append(Plan.Obstacle(line: declaration.line, reason: reason))
                    }
                    plan.changes.append(Change(action: .addRule(rule), line: declaration.line))
                } else if ownership.needsClaim(.acl(rule)), cluster.mayAlterCluster {
                    plan.claims.append(Change(action: .addRule(rule), line: declaration.line))
                }
            }
            declared.formUnion(rules)
        }
        addUndeclaredRules(of: declarations, besides: declared, to: &plan)
        plan.obstacles += obstaclesToPruning(in: plan.changes)
    }

    /// With `allow.everyone.if.no.acl.found`, pruning the last rule of a resource would open that resource to everybody.
    private func obstaclesToPruning(in changes: [Change]) -> [Plan.Obstacle] {
        var after = cluster.authorizer.applying(changes)
        if !cluster.knowsAuthorizerSettings { after = Authorizer(after.acls, allowsUnguarded: true) }
        let consequence =
            cluster.knowsAuthorizerSettings
            ? "opens it to all" : "may open it to all, as you may not read the brokers' settings"
        return changes.compactMap { change -> Plan.Obstacle? in
            guard case .removeRule(let rule) = change.action, !change.risks.contains(.deletion) else { return nil }
            let ruling = after.decide(Requester(.everybody, hosts: []), .read, rule.pattern.sampleResource)
            guard ruling == .unguarded else { return nil }
            let subject = "\(rule.pattern.type.name) \(rule.pattern.text)"
            let reason =
                "only state: absent removes the last rule of the \(subject), which \(consequence): \(rule.text)"
            return Plan.Obstacle(line: change.line, reason: reason)
        }
    }

    private func addUndeclaredRules(
        of declarations: Declarations, besides declared: Set<AclBinding>, to plan: inout Plan
    ) {
        var pruned = prunes ? prunedPrincipals(of: declarations) : [:]
        // The next user of that name must not inherit the grants.
        for user in declarations.users where user.presence == .absent && cluster.users[user.name] != nil {
            pruned[.user(user.name.text)] = user.line
        }
        let principals = declarations.acls.flatMap(\.rules).map(\.principal)
        let named = Set(principals + declarations.users.map { Principal.user($0.name.text) })
        let own = ownership.ownAcls
        let undeclared = own.union(named.flatMap(cluster.authorizer.acls.rules(of:))).subtracting(declared)
        for rule in undeclared.sorted() {
            let lineOfOwner = prunes && own.contains(rule) ? Ownership.lineOfFile : nil
            let line = pruned[rule.principal] ?? lineOfOwner
            // A file that has lost its end must not open what a denial has closed.
            guard let line, rule.permission == .allow, rule.principal != cluster.caller else {
                plan.leftovers.append(.rule(rule))
                continue
            }
            let removal = Change(action: .removeRule(rule), line: line)
            guard let warning = ownership.warning(ifShared: .acl(rule), called: rule.text, line: line) else {
                plan.changes.append(removal)
                continue
            }
            plan.warnings.append(warning)
            if own.contains(rule), cluster.mayAlterCluster { plan.claims.append(removal) }
        }
    }

    /// The principals for which the file gives all grants, each with a line that says so. It may give them none.
    private func prunedPrincipals(of declarations: Declarations) -> [Principal: Int] {
        var lines: [Principal: Int] = [:]
        for user in declarations.users { lines[.user(user.name.text)] = user.line }
        for declaration in declarations.acls where declaration.presence == .present {
            for rule in declaration.rules { lines[rule.principal] = declaration.line }
        }
        return lines
    }
}
