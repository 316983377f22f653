public import MartletClient

/// Why a stream application has stopped, or a query has failed. Errors of the cluster are a `KafkaError` instead.
public struct StreamsError: Error, CustomStringConvertible {
    /// The kind of an error.
    public enum Code: Sendable {
        /// The topology or the configuration is wrong.
        case invalidTopology
        /// A topic does not fit: it is missing, has another number of partitions, or has foreign records or settings.
        /// Also if a changelog was written for other windows, or with another encoding of the keys.
        case incompatibleTopic
        /// A record could not be decoded or processed, or is late under ``LatePolicy/stop``. See ``StreamsError/cause``.
        case processing
        /// The state directory cannot be used: another process has it, or the disk is full.
        case stateDirectory
        /// The local state cannot be read. A running application deletes it, and restores it from the changelogs.
        case damagedState
        /// A changelog has lost records. A running application logs that, and goes on with what the changelog still has.
        case changelogTruncated
        /// This instance does not have the key's partition, or is still restoring it. Another instance may have it.
        case keyNotAvailable
    }

    public let code: Code
    public let description: String
    /// For `processing`: what a serde or one of your closures has thrown.
    public private(set) var cause: (any Error)?
    /// For `processing`: the input record. It is nil if the error came from a timer or a closing window.
    public private(set) var record: ConsumerRecord?

    init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }

    init(processing subject: String, record: ConsumerRecord?, cause: any Error) {
        self.init(.processing, "processing \(subject): \(cause)")
        self.cause = cause
        self.record = record
    }
}

/// What happens when a record cannot be decoded, or one of your closures throws.
public enum ErrorPolicy: Sendable {
    /// The application stops with a ``StreamsError``. It meets the same record again at its next start.
    case stop
    /// All effects of the record are undone, and it is written to this topic with headers that say why (KIP-1034).
    case deadLetter(topic: String)
}
