/// What a member of a share group says about a record (KIP-932, KIP-1222).
public enum AcknowledgeType: Int8, Sendable {
    /// There is no record at the offset.
    case gap
    case accept
    /// It is delivered again, up to the group's limit.
    case release
    /// It is not delivered again.
    case reject
    /// Its lock starts anew.
    case renew
}

/// The headers of a dead letter (KIP-1191). Their values are text.
public enum DeadLetterHeader: String, Sendable {
    case topic = "__dlq.errors.topic"
    case partition = "__dlq.errors.partition"
    case offset = "__dlq.errors.offset"
    case group = "__dlq.errors.group"
    case deliveryCount = "__dlq.errors.delivery.count"
    case message = "__dlq.errors.message"
    /// Martlet's own, on a letter without a copy: in another topic of the same name the offset would mean another record.
    case topicID = "__martlet.dlq.topic.id"

    public init?(key: some Collection<UInt8>) { self.init(rawValue: String(decoding: key, as: UTF8.self)) }
}

/// The group whose offsets say which dead letters of a share group have been sent back.
public func redriveProgressGroup(of shareGroup: String) -> String { "\(shareGroup).redrive" }
