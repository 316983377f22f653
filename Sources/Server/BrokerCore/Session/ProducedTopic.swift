import Authorization
import Bytes
import KafkaProtocol
import Metadata
import Partitions

/// A topic that a produce request names.
struct ProducedTopic {
    /// nil if there is no such topic.
    let entry: TopicEntry?
    /// Why the topic cannot be written, or `none`.
    private(set) var refusal: ErrorCode
    private(set) var validatesSchemas = false
    private(set) var setsCompression = false
    /// The ID or name by which the request named a topic that does not exist.
    private let unknown: UnknownTopic?
    /// The number of the topic's partitions in the request. They follow one another in the response.
    var partitionCount: Int

    /// - Parameter recent: the topics that this connection wrote to last.
    init(
        _ topic: ProduceRequestReader.Topic, of request: Request, _ topics: TopicTable, _ recent: inout RecentTopics
    ) {
        partitionCount = topic.partitionCount
        let isNamedByID = request.version >= 13
        entry = isNamedByID ? recent.entry(topic.topicId, in: topics) : recent.entry(named: topic.name, in: topics)
        if let entry {
            unknown = nil
            (validatesSchemas, setsCompression) = (entry.validatesSchemas, entry.setsCompression)
            // Clients cannot write to internal topics. As in Kafka, one client ID is exempt.
            refusal =
                entry.isInternal && request.clientID != "__admin_client" ? .invalidTopicException : .none
        } else if isNamedByID {
            unknown = UnknownTopic(id: topic.topicId, name: [])
            refusal = .unknownTopicId
        } else {
            let name = String(decoding: topic.name, as: UTF8.self)
            unknown = UnknownTopic(id: .zero, name: Array(name.utf8))
            refusal = TopicName.isInternal(name) ? .invalidTopicException : .unknownTopicOrPartition
        }
    }

    /// Refuses a topic to which the client may not write, whether or not it exists.
    @inline(__always)
    mutating func authorize(_ access: Access) {
        if !(entry.map { access.mayWrite($0) } ?? mayWriteUnknown(access)) { refusal = .topicAuthorizationFailed }
    }

    private func mayWriteUnknown(_ access: Access) -> Bool {
        refusal == .unknownTopicId
            || access.may(.write, .topic(String(decoding: unknown?.name ?? [], as: UTF8.self)), in: .produce)
    }

    /// How the request names a topic that does not exist yet; nil for any other topic.
    var awaitedTopic: RefusedBatches.Topic? {
        guard let unknown, refusal.isRetriable else { return nil }
        if refusal == .unknownTopicId { return .id(unknown.id) }
        let name = String(decoding: unknown.name, as: UTF8.self)
        return TopicName.problem(with: name) == nil ? .name(name) : nil
    }

    /// Identifies a partition within a request, to find partitions that occur twice.
    struct Mention: Hashable {
        fileprivate let topic: UUID
        /// The name of a topic that does not exist; empty otherwise.
        fileprivate let name: [UInt8]
        fileprivate let index: Int32
    }

    func mention(_ index: Int32) -> Mention {
        Mention(topic: entry?.id ?? unknown?.id ?? .zero, name: unknown?.name ?? [], index: index)
    }

    /// Begins the topic's part of the response.
    func begin(in writer: inout ProduceResponseWriter, _ output: inout ByteWriter) {
        if let entry {
            begin(entry, in: &writer, &output)
        } else if let unknown {
            unknown.name.withUnsafeBytes { name in
                writer.beginTopic(name: name, topicId: unknown.id, partitionCount: partitionCount, into: &output)
            }
        }
    }

    private func begin(_ entry: TopicEntry, in writer: inout ProduceResponseWriter, _ output: inout ByteWriter) {
        entry.nameBytes.withUnsafeBytes { name in
            writer.beginTopic(name: name, topicId: entry.id, partitionCount: partitionCount, into: &output)
        }
    }
}

/// The ID, or the name in UTF-8, by which a client named an unknown topic. A class, so that `ProducedTopic` stays small for known
/// topics.
private final class UnknownTopic {
    let id: UUID
    let name: [UInt8]

    init(id: UUID, name: [UInt8]) {
        self.id = id
        self.name = name
    }
}
