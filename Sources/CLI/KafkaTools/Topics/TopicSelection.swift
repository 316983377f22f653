import MartletBytes
import MartletKafkaClientCore
import MartletKafkaToolSyntax

/// The existing topics that a call of `kafka-topics` is about.
struct TopicSelection {
    /// If there is an id, the pattern does not count.
    let id: UUID?
    /// The error if no topic is selected; nil if that is no error.
    let errorIfEmpty: String?
    private let pattern: TopicPattern?
    private let excludesInternal: Bool

    init(_ arguments: ToolArguments) throws {
        id = try Self.id(arguments)
        pattern = try arguments.value("topic").map { try TopicPattern(list: $0) }
        excludesInternal = arguments.has("exclude-internal")
        if arguments.has("list") || arguments.has("if-exists") {
            errorIfEmpty = nil
        } else if let id {
            errorIfEmpty = "TopicId '\(id)' does not exist as expected"
        } else if let text = arguments.value("topic"), !text.isEmpty {
            errorIfEmpty = "Topic '\(text)' does not exist as expected"
        } else {
            errorIfEmpty = nil
        }
    }

    /// The selected topics, sorted by name.
    func topics(in cluster: ClusterMetadata) -> [ClusterMetadata.Topic] {
        cluster.topics.values.filter(contains).sorted { $0.name < $1.name }
    }

    private func contains(_ topic: ClusterMetadata.Topic) -> Bool {
        if excludesInternal, topic.isInternal { return false }
        if let id { return topic.id == id }
        return pattern?.matches(topic.name) ?? true
    }

    private static func id(_ arguments: ToolArguments) throws -> UUID? {
        guard let text = arguments.value("topic-id") else { return nil }
        guard let id = UUID(text) else { throw ToolError("\(text) is not a topic id of 16 bytes in base64") }
        return id.isZero ? nil : id
    }
}
