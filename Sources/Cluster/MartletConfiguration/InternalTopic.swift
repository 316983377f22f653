/// The settings with which the broker creates an internal topic.
public struct InternalTopic: Sendable {
    public let partitionCount: Int32
    /// nil if it is not set. The factor is then three, or the number of brokers if there are fewer.
    public let replicationFactor: Int16?
    public let settings: [String: String]

    /// The settings of `__consumer_offsets`.
    init(offsets settings: BrokerSettings) {
        partitionCount = Int32(clamping: settings.number("offsets.topic.num.partitions"))
        replicationFactor = settings.written["offsets.topic.replication.factor"].map {
            Int16(clamping: $0.value.integer)
        }
        self.settings = [
            "cleanup.policy": "compact", "compression.type": "producer",
            "segment.bytes": String(settings.number("offsets.topic.segment.bytes")),
        ]
    }

    /// The settings of `__transaction_state`.
    init(transactions settings: BrokerSettings) {
        partitionCount = Int32(clamping: settings.number("transaction.state.log.num.partitions"))
        replicationFactor = settings.written["transaction.state.log.replication.factor"].map {
            Int16(clamping: $0.value.integer)
        }
        self.settings = [
            "cleanup.policy": "compact", "compression.type": "uncompressed", "unclean.leader.election.enable": "false",
            "min.insync.replicas": String(settings.number("transaction.state.log.min.isr")),
            "segment.bytes": String(settings.number("transaction.state.log.segment.bytes")),
        ]
    }

    /// The settings of `_schemas`.
    init(schemas settings: BrokerSettings) {
        partitionCount = 1
        replicationFactor = settings.written["martlet.registry.replication.factor"].map {
            Int16(clamping: $0.value.integer)
        }
        // An id that was given out must not be lost, whatever the defaults of other topics are.
        self.settings = [
            "cleanup.policy": "compact", "flush.messages": "1", "unclean.leader.election.enable": "false",
            "max.message.bytes": String(8 << 20), "retention.ms": "-1", "retention.bytes": "-1",
        ]
    }
}
