import MartletAuthorization
import MartletBytes
import MartletMetadata

/// What a cluster has of the things that declarations name, and what the caller may do there.
package struct ClusterState: Sendable {
    package struct Topic: Sendable {
        package let partitionCount: Int32
        /// nil while partitions move, since they have additional replicas then.
        package var replicationFactor: Int?
        package var isInternal = false
        package var mayBeDeleted = true
        /// Whether a rule for topics forbids its deletion.
        package var isUndeletable = false
        /// The value of each setting, whether it is the topic's own or the brokers' default.
        package var settings: [String: String] = [:]
        /// The names of the topic's own settings.
        package var overrides: Set<String> = []

        package init(partitionCount: Int32, replicationFactor: Int?) {
            self.partitionCount = partitionCount
            self.replicationFactor = replicationFactor
        }
    }

    /// What the cluster has under the name of a queue's group.
    package struct Group: Sendable {
        package enum Existence: Sendable {
            case missing
            case shareGroup
            case otherType
        }

        package var existence = Existence.missing
        /// Its own settings that concern share groups.
        package var settings: [String: String] = [:]
        /// The topics in which it has a position.
        package var topics: Set<String> = []

        package init() {}
    }

    /// What the schema registry has under a declared subject.
    package struct Subject: Sendable {
        /// What the registry says of the declared schema.
        package enum Check: Sendable {
            case registered(version: Int)
            case compatible
            /// It is invalid, or breaks the present compatibility level.
            case refused(reason: String)
            /// It refers to a schema that is not registered yet.
            case unknown

            package var isRegistered: Bool {
                if case .registered = self { true } else { false }
            }
        }

        /// nil if the subject has no versions.
        package var latestVersion: Int?
        /// The level in force, in the registry's spelling. It is read only if one is declared.
        package var compatibility = ""
        package var check = Check.unknown

        package init() {}
    }

    /// How the stored password of a user compares with the declared one.
    package enum Password: Sendable {
        case same
        case different
        /// It is stored for only one of the SCRAM mechanisms.
        case incomplete
        /// The listener takes no SCRAM login, and the broker does not compare passwords for the caller.
        case unknown
    }

    /// The settings that were made at run time for all brokers.
    package var clusterSettings: [String: String] = [:]
    /// The declared subjects.
    package var subjects: [String: Subject] = [:]
    /// The declared topics that exist.
    package var topics: [String: Topic] = [:]
    /// The groups of the declared queues.
    package var groups: [String: Group] = [:]
    /// The declared users who exist.
    package var users: [Name: Password] = [:]
    /// The users whose previous password is still valid.
    package var rotatingUsers: Set<Name> = []
    /// All users who have a password; nil if they were not read.
    package var userNames: Set<Name>?
    package var quotas: [ClientQuotaEntity: [String: Double]] = [:]
    /// All rules, and the settings that decide where no rule does. It has no rules unless users or ACLs are declared.
    package var authorizer = Authorizer(AclsImage())
    /// The ACLs and limits that a mirror has brought. They end when its source drops them, unless they are set here too.
    package var mirrored: Set<MirroredRule> = []
    /// The files that have set ACLs and limits; nil if the cluster does not remember them.
    package var owners: [MirroredRule: [String]]?
    /// False if the caller may not read the settings of `authorizer`, which then has their defaults.
    package var knowsAuthorizerSettings = true
    /// False while the brokers only observe what the ACLs would refuse.
    package var enforcesAcls = true
    /// False at Apache Kafka, which has no ACLs for the subjects of a schema registry.
    package var hasSubjectAcls = true
    /// False below the feature level from which brokers accept ACLs for subnets.
    package var hasSubnetAcls = true
    /// The number of running brokers; nil if it was not read.
    package var brokerCount: Int?
    /// The settings of each broker; empty if the caller may not read them.
    package var brokerSettings: [[String: String]] = []
    /// nil if the brokers derive it from a certificate, a token or a ticket.
    package var caller: Principal?
    /// Whether the caller may change users and ACLs.
    package var mayAlterCluster = true

    package init() {}
}
