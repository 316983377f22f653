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
        let fix = "remove it with the tool that made it, and add what was meant by 'martlet acl'"
        if let flaw = rule.flaw {
            find(
                rule.permission == .deny ? .error : .warning, "acl.unmatchable",
                "no request can match the rule to \(rule.text.printable)", why: flaw, fix: fix)
        } else if let objection = rule.objection {
            find(
                .warning, "acl.unmatchable", "a name seems misspelt in the rule to \(rule.text.printable)",
                why: objection, fix: fix)
        }
    }
}
