import MartletKafkaConnections
import MartletLogging
import MartletRuntime

/// Logs a warning when a client uses an unsupported feature. Such clients retry again and again, so the same line about
/// the same client is logged only once in `interval`.
struct UnsupportedClientLogger {
    struct Client: Sendable {
        let feature: UnsupportedFeature
        let host: String
        /// The client ID; empty if the client sent none.
        let id: String
        /// The client's library and its version, as sent in ApiVersions; nil if the client did not send them.
        let software: String?
    }

    private struct Key: Hashable {
        let message: String
        let host: String
        let id: String
    }

    /// The time after which the same line about the same client may be logged again.
    private static let interval = Interval.seconds(600)
    /// How many clients are remembered.
    static let capacity = 1_000

    private var log: LimitedLogger
    /// When each line was last logged.
    private var lastLogged: [Key: MonotonicTime] = [:]

    init(_ logger: Logger) { log = LimitedLogger(logger, limit: 1) }

    /// Logs the client's warning, unless it was logged within `interval`.
    mutating func warn(of client: Client, at now: MonotonicTime) {
        let key = Key(message: client.feature.message, host: client.host, id: client.id)
        if let last = lastLogged[key], now - last < UnsupportedClientLogger.interval { return }
        if lastLogged.count >= UnsupportedClientLogger.capacity {
            lastLogged = lastLogged.filter { now - $0.value < UnsupportedClientLogger.interval }
        }
        if lastLogged.count >= UnsupportedClientLogger.capacity { lastLogged.removeAll() }
        lastLogged[key] = now
        log.warning(key.message, at: now, metadata: UnsupportedClientLogger.metadata(of: client))
    }

    /// Logs how many lines the rate limit dropped. To be called at regular intervals.
    mutating func logOmittedCount(at now: MonotonicTime) { log.settle(at: now) }

    private static func metadata(of client: Client) -> LogMetadata {
        var metadata: LogMetadata = ["address": "\(client.host)"]
        if !client.id.isEmpty { metadata["client"] = "\(client.id)" }
        if let software = client.software { metadata["software"] = "\(software)" }
        for (key, value) in client.feature.details.elements { metadata[key] = value }
        metadata["advice"] = "\(client.feature.advice)"
        return metadata
    }
}

extension ClientSession {
    /// How many characters of a client ID are logged. A client ID may be as long as a request.
    private static let longestClientID = 100

    /// Logs that this client used an unsupported feature, and how to fix that.
    func warn(of feature: UnsupportedFeature, clientID: String = "") {
        let client = UnsupportedClientLogger.Client(
            feature: feature, host: connection.peer.hostText,
            id: String(clientID.prefix(ClientSession.longestClientID)),
            software: usage.software?.description)
        environment.warn(client)
    }
}
