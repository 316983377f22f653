/// Why what a client sent for a partition is not stored.
public struct BatchRejection: Error, Equatable, Sendable {
    /// The raw values are Kafka's error codes.
    public enum Reason: Int16, Sendable {
        case corruptMessage = 2
        case messageTooLarge = 10
        case invalidTimestamp = 32
        case unsupportedCompressionType = 76
        case invalidRecord = 87
    }

    public struct RecordError: Equatable, Sendable {
        /// The record's position in the batch.
        public var batchIndex: Int32
        public var message: String

        public init(batchIndex: Int32, message: String) {
            self.batchIndex = batchIndex
            self.message = message
        }
    }

    /// The most record errors that a response lists; further ones are only counted.
    public static let maximumRecordErrors = 100

    public var reason: Reason
    /// For the broker's log.
    public var message: String
    /// Whether the response to the client contains the message, as Kafka's does (from Produce version 8).
    public var isMessageForClient = false
    public var recordErrors: [RecordError] = []
    /// Whether the `records` field is not exactly one batch. Kafka finds that out before it looks at the log, so that
    /// its response has no log start offset then.
    public var isOfField = false

    public var errorCode: Int16 { reason.rawValue }
    public var clientMessage: String? { isMessageForClient ? message : nil }

    public init(
        _ reason: Reason, _ message: String, isMessageForClient: Bool = false, recordErrors: [RecordError] = []
    ) {
        self.reason = reason
        self.message = message
        self.isMessageForClient = isMessageForClient
        self.recordErrors = recordErrors
    }
}
