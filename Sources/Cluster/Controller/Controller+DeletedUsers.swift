import MartletAuthorization
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    /// Removes the grants of a deleted user, which the next user of that name would inherit.
    ///
    /// Denials stay, since the name may still log in by a certificate, a token or a ticket. With `allow.everyone.if.no.acl.found`,
    /// a resource without rules is open to everybody. So the last grants on a pattern become denials, which keep it closed.
    ///
    /// - Parameter acls: the rules before, which get the changes.
    func revokeGrants(of user: Principal, in acls: inout AclsImage) throws(ControllerError) -> [AclRecord] {
        // A password for the name `*` does not make the rules for everybody that user's.
        guard user != .everybody, user != .anonymous else { return [] }
        let grants = acls.rules(of: user).filter { $0.permission == .allow }.sorted()
        guard grants.count <= Controller.maximumAclsPerRequest else {
            throw ControllerError(
                .policyViolation, "The user has more than \(Controller.maximumAclsPerRequest) ACLs. Revoke them first.")
        }
        let removals = grants.map { AclRecord($0, isRemoval: true) }
        for removal in removals { acls.apply(removal) }
        guard configuration.settings[.allowEveryoneIfNoAclFound] else { return removals }

        let opened = grants.filter { !acls.patterns(covering: $0.pattern.type, $0.pattern.name).contains($0.pattern) }
        let denials = opened.map { AclRecord(AclBinding(.deny, user, $0.operation, $0.pattern, host: $0.host)) }
        for denial in denials { acls.apply(denial) }
        return denials + removals
    }
}

extension AclRecord {
    /// What the record does, for the person who has deleted a user.
    var changeText: String { "\(isRemoval ? "removed" : "added") ACL: \(rule.text)" }
}
