import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata

/// Decides on changes of the cluster: from the present metadata and a request it makes the records of the change, and
/// the response. It changes nothing itself. The records take effect when they are in the metadata log and in the next
/// image.
///
/// Decisions are made one at a time. `image` has the records of a decision before the next one is made.
public struct Controller: Sendable {
    /// The metadata on which the next decision is based.
    public var image: ClusterImage {
        didSet {
            let stored = image.configuration(of: .allBrokers)
            guard stored != oldValue.configuration(of: .allBrokers) else { return }
            topicPolicy = TopicPolicy(configuration: configuration, stored: stored, isShared: image.isShared)
        }
    }
    package let configuration: BrokerConfiguration
    /// The rules for topics in `image`. They are kept, because their patterns have to be compiled.
    private(set) var topicPolicy: TopicPolicy
    var nodeId: NodeID { NodeID(configuration.nodeId) }

    /// - Parameter configuration: the configuration of the broker in this process.
    public init(configuration: BrokerConfiguration, image: ClusterImage = .empty) {
        self.configuration = configuration
        self.image = image
        topicPolicy = TopicPolicy(
            configuration: configuration, stored: image.configuration(of: .allBrokers), isShared: image.isShared)
    }

    /// The settings of the broker in this process, including those made at run time.
    var liveSettings: LiveSettings {
        image.liveSettings(configuration.settings, brokerId: nodeId)
    }

    /// The settings of topics, with the defaults of the broker in this process.
    package var topicSettings: TopicSettings {
        image.topicSettings(configuration.settings, brokerId: nodeId)
    }
}

/// A decision: the records to append, and the reply to send once they are stored.
public struct ControllerResult<Reply: Sendable>: Sendable {
    /// Appended together, all or none. Empty if nothing changes.
    public var records: [MetadataRecord]
    public var reply: Reply

    public init(records: [MetadataRecord] = [], reply: Reply) {
        self.records = records
        self.reply = reply
    }
}

/// The error of a refused request: Kafka's code, and a message for people.
public struct ControllerError: Error, Sendable, Equatable {
    public let code: ErrorCode
    /// nil if the code says enough.
    public let message: String?

    public init(_ code: ErrorCode, _ message: String?) {
        self.code = code
        self.message = message
    }

    /// The client has changed more partitions than its quota allows.
    static let overQuota = ControllerError(.throttlingQuotaExceeded, "The throttling quota has been exceeded.")
}
