import Admin
import Authorization
import KafkaClientCore
import MartletConfiguration
import Metadata

/// The rules of a cluster, with the settings of its first broker.
struct AccessPolicy {
    let brokers: [Int32]
    /// Empty if the client may not read them.
    let settings: [String: String]
    var rules: [AclBinding] = []

    var isOfMartlet: Bool { settings[BrokerKeys.authorizerMode] != nil }
    var isObserving: Bool { settings[BrokerKeys.authorizerMode] == "observe" }

    var authorizer: Authorizer {
        Authorizer(
            AclsImage(rules), superUsers: settings["super.users"] ?? "",
            allowsUnguarded: settings["allow.everyone.if.no.acl.found"]?.lowercased() == "true")
    }

    /// Reads the policy, or fails the command.
    static func read(_ session: ClusterSession, then: @escaping (AccessPolicy) -> Void) {
        let found = session.orFail { (cluster: ClusterMetadata) in
            let brokers = cluster.brokers.keys.sorted()
            let names = ["super.users", "allow.everyone.if.no.acl.found", BrokerKeys.authorizerMode]
            session.client.admin.settings.describe(of: brokers.prefix(1).map { .broker($0) }, names: names) { results in
                let pairs = ((try? results.first?.get()) ?? []).map { ($0.name, $0.value ?? "") }
                var policy = AccessPolicy(brokers: brokers, settings: Dictionary(pairs) { first, _ in first })
                session.readRules(withSubjects: policy.isOfMartlet) { rules in
                    if !policy.isOfMartlet {
                        session.terminal.writeError(
                            "note: the broker's settings are not known, so super users and subjects are left out\n")
                    }
                    policy.rules = rules
                    then(policy)
                }
            }
        }
        session.client.describeCluster(topics: [], completion: found)
    }
}

extension ClusterSession {
    func readRules(withSubjects: Bool, suggestedBy broker: Int32? = nil, then: @escaping ([AclBinding]) -> Void) {
        let found = orFail { [self] (rules: [AclBinding]) in
            guard withSubjects else { return then(rules) }
            client.admin.acls.describe(of: .subject, suggestedBy: broker, completion: orFail { then(rules + $0) })
        }
        client.admin.acls.describe(suggestedBy: broker, completion: found)
    }
}
