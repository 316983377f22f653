/// Why a group gives a record up. The raw values are stored.
public enum DeadReason: Int64, Sendable {
    case rejected = -1
    case deliveryLimit = -2
    case invalidTime = -3
    case beyondLongestDelay = -4
    case beyondRetention = -5
    case unreadable = -6

    /// Whether the group gives the record up without having delivered it to a worker.
    public var isBeforeDelivery: Bool { self != .rejected && self != .deliveryLimit }

    /// The text for the record's dead letter. The first two are Kafka's (KIP-1191).
    public var message: String {
        switch self {
        case .rejected: "Offset rejected by client."
        case .deliveryLimit: "Offset delivery count exceeded the threshold."
        case .invalidTime: "The header martlet-deliver-at is not a number of milliseconds since 1970."
        case .beyondLongestDelay: "The header martlet-deliver-at asks for more than martlet.share.delay.max.ms."
        case .beyondRetention: "The record would be due after the topic's retention.ms has passed."
        case .unreadable: "The record's batch cannot be decoded."
        }
    }
}
