import MartletAuthorization
import MartletBytes
import MartletMetadata

/// What somebody does, which stands for other operations on each type of resource.
package enum AclRole: Hashable, Sendable {
    case reader, writer, admin
    case only(AclOperation)

    package static let all = [reader, writer, admin] + AclOperation.allCases.map(only)

    package init?(name: String) {
        guard let role = AclRole.all.first(where: { $0.name == name }) else { return nil }
        self = role
    }

    package var name: String {
        switch self {
        case .reader: "reader"
        case .writer: "writer"
        case .admin: "admin"
        case .only(let operation): operation.name
        }
    }

    /// Empty if the role means nothing for this type.
    package func operations(on type: ResourceType) -> [AclOperation] {
        switch (self, type) {
        case (.admin, _): [.all]
        case (.only(let operation), _): [operation]
        case (.reader, .topic), (.reader, .group), (.reader, .subject): [.read]
        case (.reader, .cluster): [.describe, .describeConfigs]
        case (.writer, .topic), (.writer, .transactionalID), (.writer, .subject): [.write]
        default: []
        }
    }
}

/// Why roles and a resource make no rule.
package enum InvalidGrant: Error, CustomStringConvertible {
    case meaningless(roles: [AclRole], ResourceType)
    case subjectOfTopic(subject: Name, topic: Resource)
    case noPattern(Name)

    package var description: String {
        switch self {
        case .meaningless(let roles, let type):
            "the role \(roles.map(\.name).joined(separator: " or ")) means nothing for a \(type.name)"
        case .subjectOfTopic(let subject, let topic): "the subject \(subject) follows the rules of the \(topic)"
        case .noPattern(let text): "'\(text)' is no pattern: give a name, or a prefix with * at its end"
        }
    }
}

extension AclBinding {
    /// The rules that allow or deny roles on a resource, whose name is a prefix if it ends with `*`.
    package static func rules(
        _ permission: AclPermission, to principal: Principal, roles: [AclRole], on resource: Resource, host: Name
    ) throws(InvalidGrant) -> [AclBinding] {
        let operations = roles.flatMap { $0.operations(on: resource.type) }
        guard !operations.isEmpty else { throw .meaningless(roles: roles, resource.type) }
        if permission == .allow, let topic = resource.topicOfSubject {
            throw .subjectOfTopic(subject: resource.name, topic: topic)
        }
        guard let pattern = ResourcePattern(resource.type, text: resource.name.text) else {
            throw .noPattern(resource.name)
        }
        return operations.map { AclBinding(permission, principal, $0, pattern, host: host) }
    }

    /// Why the rules for one resource are not added; nil if they are. It is enough that one of several roles applies to it.
    package static func objection(to rules: [AclBinding]) -> String? {
        guard rules.allSatisfy({ $0.objection != nil }), let rule = rules.first else { return nil }
        return rule.objection.map { "the rule to \(rule.text) would match nothing. \($0)" }
    }
}

extension Principal {
    /// Reads `NAME`, `User:NAME` or `Group:NAME`; nil for another type, and for an empty name.
    package init?(userOrGroup text: String) {
        let principal = Principal(text) ?? .user(text)
        guard principal.type == "User" || principal.type == "Group", !principal.name.isEmpty else { return nil }
        self = principal
    }
}
