import MartletBytes
public import MartletMetadata

// The brokers store a rule with any names, as Kafka's do. Martlet's own tools make these checks first.

extension AclBinding {
    /// Why no request can match the rule, in whole sentences; nil if one can.
    public var flaw: String? {
        if principal.type != "User", principal.type != "Group" { return "Principals begin with User: or Group:." }
        if !hasMatchableHost {
            return "A host is a client's IP address, or a subnet such as 10.0.0.0/8. Names never match."
        }
        let sample = pattern.name.text + (pattern.kind == .prefixed ? "a" : "")
        if pattern.type == .topic, !pattern.isWildcard, TopicName.problem(with: sample) != nil {
            let advice =
                sample.contains("*")
                ? "Kafka's tools take a prefix without * and with --resource-pattern-type prefixed."
                : "Name each topic by itself."
            return "No topic can have this name. \(advice)"
        }
        // The right to delete on the cluster is that to delete any topic.
        let meaningful = pattern.type.operations + (pattern.type == .cluster ? [.all, .delete] : [.all])
        return meaningful.contains(operation)
            ? nil : "No request needs the permission \(operation.name) on a \(pattern.type.name)."
    }

    /// What suggests that the principal or the resource is not the one that was meant; nil if nothing does.
    public var misspelling: Misspelling? {
        let hasFreeName = [.group, .transactionalID, .subject].contains(pattern.type) && !pattern.isWildcard
        // A prefix may end with a space.
        let sample = pattern.name.text + (pattern.kind == .prefixed ? "a" : "")
        return Misspelling(of: principal) ?? (hasFreeName ? Misspelling(ofName: sample) : nil)
    }

    /// Why Martlet's tools do not add the rule, in whole sentences; nil if they do.
    public var objection: String? {
        if let flaw { return flaw }
        guard let misspelling, misspelling.forbids(permission) else { return nil }
        return misspelling.description
    }
}

extension Authorizer {
    /// The warning for a new denial or a removed grant on brokers that do not enforce their rules.
    public static let observeModeWarning = "nobody loses access while martlet.authorizer.mode is observe"

    /// The warning for a new denial if its principal is a super user; nil for any other.
    public func superUserWarning(denying principal: Principal) -> String? {
        guard isSuperUser(Requester(principal, hosts: [])) else { return nil }
        return "no denial applies to \(principal), who is among super.users"
    }

    /// What still allows some of what a removed grant has allowed; nil if nothing is found. The user's groups are not known.
    public func remainingAccess(after removed: AclBinding) -> Ruling? {
        guard removed.permission == .allow else { return nil }
        let pattern = removed.pattern
        let resource = pattern.sampleResource
        let related = acls.patterns(covering: pattern.type, resource.name).flatMap {
            acls.rules(of: removed.principal, with: $0)
        }
        let addresses = ([removed] + related).map(\.sampleHosts).filter(removed.portable.covers(hosts:))
        for operation in removed.operation == .all ? pattern.type.operations : [removed.operation] {
            for hosts in addresses {
                let ruling = decide(Requester(removed.principal, hosts: hosts), operation, resource)
                if ruling.isAllowed { return ruling }
            }
        }
        return nil
    }
}
