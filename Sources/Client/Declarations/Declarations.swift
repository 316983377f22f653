import MartletBytes
import MartletMetadata
import MartletRegistryProtocol

/// What a file says that a cluster shall have, or shall not have. No thing is declared in two ways.
package struct Declarations: Equatable, Sendable {
    /// The name under which the cluster remembers the ACLs and limits that this file has set; nil if it has none.
    package var owner: String?
    /// The names that this file may have had before: its paths before a move, or before it got a name.
    package var formerOwners: Set<String> = []
    package var clusterSettings: ClusterSettingsDeclaration?
    /// They include the two topics of each queue.
    package var topics: [TopicDeclaration] = []
    package var queues: [QueueDeclaration] = []
    /// A schema comes after those to which it refers.
    package var schemas: [SchemaDeclaration] = []
    package var users: [UserDeclaration] = []
    package var acls: [AclDeclaration] = []
    package var quotas: [QuotaDeclaration] = []

    package init() {}
}

/// Whether a declared thing shall exist.
package enum Presence: String, CaseIterable, Sendable {
    case present, absent
}

/// Settings for all brokers, as `martlet config set --broker default` makes them.
package struct ClusterSettingsDeclaration: Equatable, Sendable {
    package let line: Int
    /// By Kafka's names, without units.
    package let settings: [String: String]

    package init(line: Int, settings: [String: String]) {
        self.line = line
        self.settings = settings
    }
}

package struct TopicDeclaration: Equatable, Sendable {
    package let line: Int
    package let name: String
    package let presence: Presence
    /// nil leaves it to the brokers.
    package var partitionCount: Int32?
    /// nil leaves it to the brokers.
    package var replicationFactor: Int16?
    /// By Kafka's names, without units.
    package var settings: [String: String] = [:]

    package init(line: Int, name: String, presence: Presence) {
        self.line = line
        self.name = name
        self.presence = presence
    }
}

/// The share group of a queue.
package struct QueueDeclaration: Equatable, Sendable {
    package let line: Int
    /// The topic of the jobs.
    package let topic: String
    package let deadLetterTopic: String
    package let group: String
    package let presence: Presence
    /// Of the group, without units.
    package let settings: [String: String]

    package init(
        line: Int, topic: String, deadLetterTopic: String, group: String, presence: Presence, settings: [String: String]
    ) {
        self.line = line
        self.topic = topic
        self.deadLetterTopic = deadLetterTopic
        self.group = group
        self.presence = presence
        self.settings = settings
    }
}

/// A subject of the schema registry, and a schema that shall be one of its versions.
package struct SchemaDeclaration: Equatable, Sendable {
    package struct File: Equatable, Sendable {
        package let path: String
        /// nil if the ending of the path shows it.
        package let type: SchemaType?

        package init(path: String, type: SchemaType?) {
            self.path = path
            self.type = type
        }
    }

    package let line: Int
    package let subject: String
    /// nil if the subject shall be absent.
    package var file: File?
    /// Each is to the latest version of its subject.
    package var references: [SchemaReference] = []
    /// nil leaves it as it is.
    package var compatibility: CompatibilityLevel?

    package init(line: Int, subject: String) {
        self.line = line
        self.subject = subject
    }

    package var presence: Presence { file == nil ? .absent : .present }
}

package struct UserDeclaration: Equatable, Sendable {
    package enum PasswordSource: Equatable, Sendable {
        case file(path: String)
        case environment(variable: String)
    }

    /// What becomes of the password that the declared one replaces.
    package enum PreviousPassword: Sendable {
        case keep, retire
    }

    package let line: Int
    package let name: Name
    /// nil if the user shall be absent.
    package let password: PasswordSource?
    /// With nil, a new password ends the others, and an unchanged one leaves a rotation alone.
    package var previousPassword: PreviousPassword?

    package init(line: Int, name: Name, password: PasswordSource?) {
        self.line = line
        self.name = name
        self.password = password
    }

    package var presence: Presence { password == nil ? .absent : .present }
}

package struct AclDeclaration: Equatable, Sendable {
    package let line: Int
    package let presence: Presence
    /// Other declarations with the same presence may have some of them too.
    package let rules: Set<AclBinding>

    package init(line: Int, presence: Presence, rules: Set<AclBinding>) {
        self.line = line
        self.presence = presence
        self.rules = rules
    }
}

package struct QuotaDeclaration: Equatable, Sendable {
    package let line: Int
    package let entity: ClientQuotaEntity
    /// An absent entity has no limits at all.
    package let presence: Presence
    /// By Kafka's keys, such as `producer_byte_rate`.
    package let limits: [String: Double]

    package init(line: Int, entity: ClientQuotaEntity, presence: Presence, limits: [String: Double]) {
        self.line = line
        self.entity = entity
        self.presence = presence
        self.limits = limits
    }
}
