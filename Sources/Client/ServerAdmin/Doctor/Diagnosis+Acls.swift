import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletMetadata
import MartletPlainText

extension Diagnosis {
    mutating func examineAcls(of cluster: ClusterFacts) {
        for rule in cluster.acls { examine(rule) }
        guard cluster.observesAcls else { return }
        find(
            .warning, "acl.observed", "the ACLs are only observed", why: "Everybody may do everything.",
            fix: "martlet config set --broker default martlet.authorizer.mode=enforce")
    }

    private mutating func examine(_ rule: AclBinding) {
        guard let flaw = rule.flaw else { return }
        find(
            rule.permission == .deny ? .error : .warning, "acl.unmatchable",
            "no request can match the rule to \(rule.text.printable)",
            why: flaw, fix: "remove it with the tool that made it, and add what was meant by 'martlet acl'")
    }
}

extension AclBinding {
    /// Why no request can match the rule; nil if one can.
    package var flaw: String? {
        if principal.type != "User", principal.type != "Group" { return "Principals begin with User: or Group:." }
        if !hasMatchableHost { return "A host is an IP address, or a subnet such as 10.0.0.0/8. Names never match." }
        if pattern.type == .topic, !pattern.isWildcard,
            !pattern.name.text.allSatisfy({ TopicName.problem(with: "a\($0)") == nil })
        {
            return
                "No topic has such a name. Kafka's tools take a prefix without * and with --resource-pattern-type prefixed."
        }
        // The right to delete on the cluster is that to delete any topic.
        let meaningful = pattern.type.operations + (pattern.type == .cluster ? [.all, .delete] : [.all])
        return meaningful.contains(operation)
            ? nil : "No request needs the permission \(operation.name) on a \(pattern.type.name)."
    }
}
