import MartletAdminCore
import MartletBytes
import MartletDeclarations
import MartletKafkaClientCore
import MartletServerAdmin

extension Change.Action {
    /// Whether Kafka's request has `validateOnly`. For the others the planner predicts what the brokers will say.
    var canBeValidated: Bool {
        switch self {
        case .createTopic, .alterSettings, .addPartitions, .alterQuota, .configureGroup, .deleteGroupSettings: true
        case .deleteTopic, .setPassword, .deleteUser, .addRule, .removeRule, .startGroup, .deleteGroup: false
        }
    }

    /// Whether it takes one request for each SCRAM mechanism, so that a part of it may be made although it fails.
    var takesSeveralRequests: Bool {
        switch self {
        case .setPassword, .deleteUser: true
        default: false
        }
    }

    func send(
        by admin: AdminClient, passwords: [Name: String], validateOnly: Bool,
        completion: @escaping AdminCompletion<Void>
    ) {
        precondition(canBeValidated || !validateOnly, "a validation must not make a change")
        switch self {
        case .createTopic(let declared):
            let topic = NewTopic(
                name: declared.name, partitionCount: declared.partitionCount,
                replicationFactor: declared.replicationFactor,
                configuration: declared.settings.sorted { $0.key < $1.key })
            admin.topics.create([topic], validateOnly: validateOnly) { completion($0[0].result.map { _ in }) }
        case .alterSettings(let topic, let edits):
            let overrides = edits.map { SettingOverride(name: $0.name, value: $0.new) }
            admin.settings.alter(of: .topic(topic), overrides, validateOnly: validateOnly, completion: completion)
        case .addPartitions(let topic, _, let count):
            admin.topics.createPartitions(of: topic, count: count, validateOnly: validateOnly, completion: completion)
        case .configureGroup(let group, let edits):
            let overrides = edits.map { SettingOverride(name: $0.name, value: $0.new) }
            admin.settings.alter(of: .group(group), overrides, validateOnly: validateOnly, completion: completion)
        case .startGroup(let group, let topic):
            admin.queues.start(group: group, in: topic) { completion($0.map { _ in }) }
        case .deleteGroup(let group):
            admin.groups.delete(group, completion: completion)
        case .deleteGroupSettings(let group, let names):
            let removals = names.map { SettingOverride(name: $0, value: nil) }
            admin.settings.alter(of: .group(group), removals, validateOnly: validateOnly, completion: completion)
        case .alterQuota(let entity, let edits):
            let limits = edits.map { (key: $0.name, value: $0.new) }
            admin.quotas.alter(of: entity.ofClient, limits, validateOnly: validateOnly, completion: completion)
        case .deleteTopic(let topic):
            admin.topics.delete([topic]) { completion($0[0].result) }
        case .setPassword(let user, _):
            guard let password = passwords[user] else { preconditionFailure("each present user has a password") }
            admin.users.setPassword(password, of: user.text, completion: completion)
        case .deleteUser(let user):
            admin.users.delete(user.text, completion: completion)
        case .addRule(let rule):
            admin.acls.create([rule], completion: completion)
        case .removeRule(let rule):
            admin.acls.delete([rule]) { completion($0.map { _ in }) }
        }
    }
}
