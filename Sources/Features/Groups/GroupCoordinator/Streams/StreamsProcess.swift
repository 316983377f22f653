import MartletKafkaMessages

/// The instance of a streams application of which a member is a thread.
struct StreamsProcess: Sendable, Equatable {
    var id = ""
    /// `application.server`, for interactive queries.
    var host: String?
    var port: UInt16 = 0
    var tags: [String: String] = [:]
}

extension StreamsProcess {
    init(_ value: ConsumerGroupMemberMetadataValue.StreamsMetadata) {
        self.init(
            id: value.processId, host: value.host, port: value.port,
            tags: Dictionary(value.clientTags.map { ($0.key, $0.value) }) { $1 })
    }

    var value: ConsumerGroupMemberMetadataValue.StreamsMetadata {
        var value = ConsumerGroupMemberMetadataValue.StreamsMetadata(processId: id, host: host, port: port)
        value.clientTags = tags.sorted(by: <).map {
            ConsumerGroupMemberMetadataValue.ClientTag(key: $0.key, value: $0.value)
        }
        return value
    }
}
