import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring
import MartletTextFormats

/// The rules of a cluster, with the settings of its first broker.
package struct AccessPolicy {
    package let brokers: [Int32]
    /// Empty if the client may not read them.
    package let settings: [String: String]
    package var rules: [AclBinding] = []
    /// Those of the rules that a mirror has brought.
    package var mirrored: Set<MirroredRule> = []

    package var areSettingsKnown: Bool { !settings.isEmpty }
    package var isOfMartlet: Bool { settings[BrokerKeys.authorizerMode] != nil }
    package var isObserving: Bool { settings[BrokerKeys.authorizerMode] == "observe" }

    package var authorizer: Authorizer {
        Authorizer(
            AclsImage(rules), superUsers: settings["super.users"] ?? "",
            allowsUnguarded: settings["allow.everyone.if.no.acl.found"]?.lowercased() == "true")
    }
}

extension AclAdmin {
    /// Reads the rules, and the settings that decide where no rule does.
    package func policy(completion: @escaping AdminCompletion<AccessPolicy>) {
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            let brokers = cluster.brokers.keys.sorted()
            let names = ["super.users", "allow.everyone.if.no.acl.found", BrokerKeys.authorizerMode]
            client.admin.settings.describe(of: brokers.prefix(1).map { .broker($0) }, names: names) { results in
                // Only a missing permission leaves the settings unknown. After another failure the policy would be wrong.
                if case .failure(let error)? = results.first, error.code != .broker(.clusterAuthorizationFailed) {
                    return completion(.failure(error))
                }
                let pairs = ((try? results.first?.get()) ?? []).map { ($0.name, $0.value ?? "") }
                let policy = AccessPolicy(brokers: brokers, settings: Dictionary(pairs) { first, _ in first })
                addRules(to: policy, completion: completion)
            }
        }
        client.describeCluster(topics: [], completion: found)
    }

    private func addRules(to settings: AccessPolicy, completion: @escaping AdminCompletion<AccessPolicy>) {
        let found = orFail(completion) { (found: (acls: [AclBinding], origins: [MirroredRule: Origins])) in
            var policy = settings
            policy.rules = found.acls
            policy.mirrored = Set(found.origins.keys)
            guard policy.isOfMartlet else { return completion(.success(policy)) }
            let foundSubjects = orFail(completion) { (rules: [AclBinding]) in
                policy.rules += rules
                completion(.success(policy))
            }
            describe(of: .subject, completion: foundSubjects)
        }
        client.admin.survey.acls(completion: found)
    }

    /// The rules that a policy lacks to allow what its brokers have observed.
    package func suggestions(for policy: AccessPolicy, completion: @escaping AdminCompletion<[AclBinding]>) {
        client.collect(policy.brokers[...], each: { rules(suggestedBy: $0, completion: $1) }) {
            result in
            completion(result.map { Authorizer(policy.authorizer.acls).missing(of: $0) })
        }
    }

    /// The rules of all types. It works only with brokers of Martlet, since it asks for those of subjects too.
    package func rules(
        suggestedBy broker: Int32? = nil, completion: @escaping AdminCompletion<[AclBinding]>
    ) {
        let found = orFail(completion) { (rules: [AclBinding]) in
            describe(of: .subject, suggestedBy: broker) { completion($0.map { rules + $0 }) }
        }
        describe(suggestedBy: broker, completion: found)
    }
}

extension AclBinding {
    /// Clients choose what is observed. So a name must not be read as a wider pattern or as an option, and no right may
    /// lead to others.
    package var isSafeToSuggest: Bool {
        let name = pattern.name.text
        guard principal != .anonymous, !name.contains("*"), name.first != "-" else { return false }
        switch pattern.type {
        case .cluster: return [.describe, .describeConfigs, .idempotentWrite].contains(operation)
        case .topic: return name.first != "_"
        case .group, .transactionalID, .subject: return true
        case .user, .delegationToken: return false
        }
    }
}

extension AclBinding: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "permission": .string("\(permission)"), "principal": .string("\(principal)"),
            "operation": .string(operation.name), "type": .string(pattern.type.name), "pattern": .string(pattern.text),
            "host": .string(host.text),
        ])
    }
}
