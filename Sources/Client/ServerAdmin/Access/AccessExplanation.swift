import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletMetadata
import MartletTextFormats

/// Whether somebody may do something, and why.
package struct AccessExplanation {
    package let ruling: Ruling
    /// The rule that would allow it, if the lack of one is the reason for a refusal.
    package let missing: AclBinding?
    private let isEnforced: Bool

    package init(
        _ requester: Requester, _ operation: AclOperation, _ resource: Resource, by authorizer: Authorizer,
        isEnforced: Bool
    ) {
        ruling = authorizer.decide(requester, operation, resource)
        self.isEnforced = isEnforced
        let guarded = resource.topicOfSubject ?? resource
        let rule = AclBinding(.allow, requester.principal, operation, ResourcePattern(guarded.type, guarded.name))
        missing = ruling == .nothingAllows ? rule : nil
    }
}

extension AccessExplanation: JSONRepresentable {
    package var json: JSON {
        let deciding: JSON = if case .rule(let rule) = ruling { rule.json } else { .null }
        return JSON(members: [
            "allowed": .bool(ruling.isAllowed), "reason": .string(ruling.description), "rule": deciding,
            "missing": missing?.json ?? .null, "enforced": .bool(isEnforced),
        ])
    }
}
