import MartletAdminCore
import MartletDeclarations
import MartletKafkaClientCore
import MartletMetadata
import MartletYAML

extension Declarations {
    /// Adds the group and the topics that `martlet queue create` would make.
    mutating func readQueue(_ node: YAMLNode) throws(YAMLError) {
        let keys = [
            "name", "group", "partitions", "replicationFactor", "retention", "retentionBytes", "deadLetterTopic",
            "config",
            "state",
        ]
        let fields = try Fields(node, of: "a queue", keys: keys)
        let queue = try NewQueue(fields)
        let presence = try fields.presence()
        let deadLetterTopic = try fields.name("deadLetterTopic") ?? NewQueue.defaultDeadLetterPrefix + queue.name
        let resources: [QueueResource]
        do {
            resources = try queue.resources(deadLetterTopic: deadLetterTopic)
        } catch {
            throw fields.error(at: "config", error.message)
        }
        for resource in resources {
            guard resource.kind != .group else {
                queues.append(
                    QueueDeclaration(
                        line: fields.line, topic: queue.name, deadLetterTopic: deadLetterTopic, group: queue.group,
                        presence: presence,
                        settings: resource.settings))
                continue
            }
            if let problem = TopicName.problem(with: resource.name) { throw fields.error(at: "name", problem) }
            var topic = TopicDeclaration(line: fields.line, name: resource.name, presence: presence)
            topic.partitionCount = resource.partitionCount
            topic.replicationFactor = resource.replicationFactor
            topic.settings = resource.settings
            topics.append(topic)
        }
    }
}

extension NewQueue {
    fileprivate init(_ fields: Fields) throws(YAMLError) {
        self.init(name: try fields.requiredName("name"), group: try fields.name("group"))
        partitionCount = try fields.positiveInteger("partitions")
        replicationFactor = try fields.positiveInteger("replicationFactor")
        groupSettings = try fields.settings()
        if let text = try fields.name("retention") {
            guard let milliseconds = NewQueue.retentionMs(parsing: text) else {
                throw fields.error(at: "retention", "retention must be a duration of at least 1s, like 14d")
            }
            retentionMs = milliseconds
        }
        if let text = try fields.name("retentionBytes") {
            guard let bytes = NewQueue.retentionBytes(parsing: text) else {
                throw fields.error(at: "retentionBytes", "retentionBytes must be a size like 100GiB")
            }
            retentionBytes = bytes
        }
    }
}
