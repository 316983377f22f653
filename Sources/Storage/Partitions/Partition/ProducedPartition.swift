public import MartletKafkaProtocol

/// The outcome for one partition of a produce request.
public struct ProducedPartition: Sendable {
    public var index: Int32
    public var error: ErrorCode
    public var baseOffset: Int64 = -1
    public var logAppendTimeMs: Int64 = -1
    public var logStartOffset: Int64 = -1
    /// Whether the batch is still to be committed.
    public var isWaiting: Bool
    public var details: ProduceErrorDetails?

    public init(index: Int32, error: ErrorCode = .none, isWaiting: Bool = false) {
        self.index = index
        self.error = error
        self.isWaiting = isWaiting
    }

    public mutating func fail(_ error: ErrorCode) {
        self.error = error
        baseOffset = -1
        logAppendTimeMs = -1
        isWaiting = false
    }
}

/// Details of a rejected batch. A class, so that the many responses without it stay small.
public final class ProduceErrorDetails: Sendable {
    /// For the producer. It may quote the records.
    public let message: String?
    public let recordErrors: [ProduceResponsePartition.RecordError]
    /// For operators, so it quotes no key, value or header. A refusal that has it is reported even if its error is
    /// retriable.
    public let reason: String?

    public init(message: String?, recordErrors: [ProduceResponsePartition.RecordError] = [], reason: String?) {
        self.message = message
        self.recordErrors = recordErrors
        self.reason = reason
    }
}
