import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletDeclarations
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletRuntime
import MartletSchemaClient
import MartletServerAdmin

extension Change.Action {
    /// Whether it can be sent with `validateOnly`. For the others the planner predicts the response.
    var canBeValidated: Bool {
        switch self {
        case .createTopic, .alterSettings, .addPartitions, .alterQuota, .configureGroup, .configureCluster,
            .deleteQueue:
            true
        case .deleteTopic, .setPassword, .deleteUser, .addRule, .removeRule, .startGroup: false
        case .setCompatibility, .registerSchema, .deleteSubject, .rotatePassword, .retirePassword: false
        }
    }

    /// Whether a part of it may be made although it fails. At Kafka, a user takes one request for each SCRAM mechanism.
    var takesSeveralRequests: Bool {
        switch self {
        case .setPassword, .retirePassword, .deleteUser, .deleteQueue: true
        default: false
        }
    }
}

/// Sends the changes of a plan to the brokers and to the schema registry.
struct ChangeSender {
    let input: ApplyInput
    let session: ClusterSession
    /// nil if the file declares no schemas.
    let registry: RegistryClient?

    func send(_ action: Change.Action, validateOnly: Bool) throws {
        precondition(action.canBeValidated || !validateOnly, "a validation must not make a change")
        let admin = session.admin
        func alter(_ owner: SettingsOwner, by edits: [Edit<String>]) throws {
            try session.call {
                admin.settings.alter(of: owner, edits.overrides, validateOnly: validateOnly, completion: $0)
            }
        }
        switch action {
        case .configureCluster(let edits): try alter(.brokerDefaults, by: edits)
        case .createTopic(let declared):
            let outcomes = try session.wait {
                admin.topics.create([NewTopic(declared)], validateOnly: validateOnly, completion: $0)
            }
            _ = try outcomes[0].result.get()
        case .alterSettings(let topic, let edits): try alter(.topic(topic), by: edits)
        case .addPartitions(let topic, _, let count):
            try session.call {
                admin.topics.createPartitions(of: topic, count: count, validateOnly: validateOnly, completion: $0)
            }
        case .configureGroup(let group, let edits): try alter(.group(group), by: edits)
        case .startGroup(let group, let topic):
            _ = try session.call { admin.queues.start(group: group, in: topic, completion: $0) }
        case .deleteQueue(let queue):
            let deletion = QueueDeletion(
                name: queue.topic, group: queue.group, deadLetterTopic: queue.deadLetterTopic, client: session.client)
            try session.call { deletion.run(validateOnly: validateOnly, completion: $0) }
        case .setCompatibility(let subject, _, let level):
            try changeRegistry { try $0.apply(.setCompatibility(level, of: subject)) }
        case .registerSchema(let subject):
            guard let schema = input.schemas[subject] else { preconditionFailure("each present subject has a schema") }
            try changeRegistry { try $0.apply(.register(schema, in: subject)) }
        case .deleteSubject(let subject):
            try changeRegistry { _ = try $0.delete(subject, version: nil, permanently: false) }
        case .alterQuota(let entity, let edits):
            let limits = edits.map { (key: $0.name, value: $0.new) }
            try session.call {
                admin.quotas.alter(
                    of: entity.ofClient, limits, owner: input.declarations.owner, validateOnly: validateOnly,
                    completion: $0)
            }
        case .deleteTopic(let topic):
            let outcomes = try session.wait { admin.topics.delete([topic], completion: $0) }
            try outcomes[0].result.get()
        case .setPassword(let user, _):
            try session.call { admin.users.setPassword(password(of: user), of: user.text, completion: $0) }
        case .rotatePassword(let user):
            try session.call { admin.users.rotatePassword(of: user.text, to: password(of: user), completion: $0) }
        case .retirePassword(let user):
            // A login does not show which of the two passwords is the declared one. So that one first becomes the present one.
            try session.call { admin.users.rotatePassword(of: user.text, to: password(of: user), completion: $0) }
            try session.call { admin.users.retirePassword(of: user.text, force: false, completion: $0) }
        case .deleteUser(let user):
            // The plan has removed the grants one by one.
            _ = try session.call { admin.users.delete(user.text, keepingAcls: true, completion: $0) }
        case .addRule(let rule):
            try session.call { admin.acls.create([rule], owner: input.declarations.owner, completion: $0) }
        case .removeRule(let rule):
            _ = try session.call { admin.acls.delete([rule], completion: $0) }
        }
    }

    /// Sends one of `Plan.claims`. Its removals leave what another file has.
    func claim(_ action: Change.Action, completion: @escaping AdminCompletion<Void>) {
        let admin = session.admin
        guard let owner = input.declarations.owner else { preconditionFailure("only a file with a name has claims") }
        let names = input.declarations.formerOwners.union([owner]).sorted()
        switch action {
        case .addRule(let rule): admin.acls.create([rule], owner: owner, formerOwners: names, completion: completion)
        case .removeRule(let rule): admin.acls.release(rule, from: names, completion: completion)
        case .alterQuota(let entity, let edits):
            let limits = edits.map { (key: $0.name, value: $0.new) }
            admin.quotas.alter(
                of: entity.ofClient, limits, owner: owner, formerOwners: names, validateOnly: false,
                completion: completion)
        default: preconditionFailure("only ACLs and limits have owners")
        }
    }

    private func password(of user: Name) -> String {
        guard let password = input.passwords[user] else { preconditionFailure("each present user has a password") }
        return password
    }

    /// The registry's client blocks. The event loop runs after it, so that Ctrl-C works between two changes.
    private func changeRegistry(_ change: (RegistryClient) throws -> Void) throws {
        guard let registry else { preconditionFailure("a file with schemas has a registry") }
        let result = Result { try change(registry) }.mapError { error in
            let failure = error as? SchemaFailure ?? SchemaFailure("\(error)")
            return ClientError(.broker(.invalidRequest), failure.singleLine, isInDoubt: failure.isInDoubt)
        }
        try session.sleep(for: .milliseconds(1))
        try result.get()
    }
}

extension [Edit<String>] {
    fileprivate var overrides: [SettingOverride] { map { SettingOverride(name: $0.name, value: $0.new) } }
}
