import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText

/// What an import has found out about the two clusters. A fact that a cluster did not report is nil or empty, and `failedQueries` says why.
package struct ImportFacts {
    /// What both clusters are asked.
    package struct Cluster {
        package var metadata = ClusterMetadata()
        /// By broker.
        var directories: [Int32: [DescribedLogDirectory]] = [:]
        /// The settings of the broker with the lowest id.
        package var settings: [String: DescribedSetting] = [:]
        /// What is set for single groups.
        var groupSettings: [String: [String: String]] = [:]
        var hasAuthorizer: Bool?
        var acls: [AclBinding] = []
        /// The users with a password for SCRAM.
        var users: Set<String> = []

        package subscript(setting: String) -> String? { settings[setting]?.value }

        /// Whether the setting is made and its value is not told. Kafka hides those of its authorizer.
        func hides(_ setting: String) -> Bool {
            settings[setting].map { $0.isSensitive && $0.source != .builtIn } ?? false
        }

        /// The bytes of each partition's largest replica.
        var sizes: [TopicPartition: Int64] {
            Dictionary(
                directories.values.joined().flatMap(\.sizes).map { ($0.key, $0.value.asByteCount) },
                uniquingKeysWith: max)
        }

        var superUsers: Set<Principal> {
            Set((self["super.users"] ?? "").split(separator: ";").compactMap { Principal(String($0).trimmingSpace) })
        }
    }

    enum Query: String {
        case topics = "the settings of the topics"
        case sizes = "the sizes of the partitions"
        case settings = "the settings of the brokers"
        case groupSettings = "the settings of groups"
        case acls = "the ACLs"
        case users = "the users"
        case quotas = "the quotas"
        case groups = "the groups"
        case transactions = "the open transactions"
        case tokens = "the delegation tokens"
        case speed = "records for measuring the speed"
        case rights = "which topics may be read"
        case dryRun = "what its brokers would mirror"
    }

    struct Token {
        let id: String
        let owner: String
    }

    package let mirror: NewMirror
    package var source = Cluster()
    package var target = Cluster()
    /// The mirror, if it exists already.
    package var status: MirrorStatus?
    /// The selected topics of the source.
    var topics: [SourceTopic] = []
    /// The source's topics that its login may see, but not read.
    var unreadableTopics: Set<String> = []
    /// What the brokers here have found in a round that stored nothing; nil if the mirror exists.
    var dryRun: MirrorStatus?
    var groups: [ListedGroup] = []
    var quotaCount: Int?
    var transactions: [TransactionDescription] = []
    var tokens: [Token] = []
    /// How many bytes a second the source sent to this command.
    var measuredRate: Int64?
    var failedQueries: [(query: Query, ofSource: Bool, error: ClientError)] = []

    func targetName(of topic: SourceTopic) -> String { mirror.settings.topics.targetName(of: topic.name) }

    /// The names of the target's topics that this import has not made.
    var takenNames: Set<String> { Set(target.metadata.topics.keys).subtracting(status?.topics.map(\.name) ?? []) }

    /// Those of them that have the records of applications.
    var ownTopics: Set<String> { takenNames.filter { !$0.hasPrefix("__") && $0 != TopicSelection.schemasTopic } }

    /// The selected topics that would be mirrored if their names were free. A topic that came from the target is not among them.
    var blockedTopics: [SourceTopic] {
        let taken = takenNames
        let targetID = target.metadata.clusterId ?? ""
        return topics.filter {
            taken.contains(targetName(of: $0))
                && !mirror.settings.topics.closesLoop($0.name, settings: $0.settings, targetCluster: targetID)
        }
    }

    /// The selected topics that are mirrored.
    var mirroredTopics: [SourceTopic] {
        let taken = takenNames
        let predicted = dryRun.flatMap { $0.problem == nil ? Set($0.topics.map(\.sourceName)) : nil }
        return topics.filter { predicted?.contains($0.name) ?? !taken.contains(targetName(of: $0)) }
    }
}

extension Int64 {
    /// A size that a broker has told, within limits in which sums and products do not overflow.
    var asByteCount: Int64 { Swift.min(Swift.max(self, 0), 1 << 50) }
}
