public import MartletConfiguration

/// The settings that concern transactions. Times are in milliseconds.
public struct TransactionRules: Sendable {
    /// The most bytes that the partitions of one transaction may take in its record: some 200,000 partitions. With the
    /// longest id the record still fits the smallest segment.
    static let maximumPartitionBytes = 900_000
    /// For how long after an outcome was decided the next request waits for the markers.
    static let markerWait: Int64 = 250
    /// How long the coordinator waits before it writes again what its log has refused.
    static let writeBackoff: Int64 = 500

    public var maximumTimeout: Int64 = 900_000
    public var idExpiration: Int64 = 604_800_000
    public var idExpiryInterval: Int64 = 3_600_000
    /// The memory for transactional ids, in bytes.
    public var maximumBytes = 1 << 30
    public var verifiesPartitions = true
    public var fencesConnections = true

    /// The defaults.
    public init() {}

    public init(_ live: LiveSettings) {
        func number(_ name: String) -> Int64? { live.text(of: name).flatMap { Int64($0) } }
        func isOn(_ name: String) -> Bool { live.text(of: name)?.lowercased() != "false" }
        maximumTimeout = number("transaction.max.timeout.ms") ?? maximumTimeout
        idExpiration = number("transactional.id.expiration.ms") ?? idExpiration
        idExpiryInterval = number("transaction.remove.expired.transaction.cleanup.interval.ms") ?? idExpiryInterval
        maximumBytes = number("martlet.transaction.state.max.bytes").map { Int($0) } ?? maximumBytes
        verifiesPartitions = isOn("transaction.partition.verification.enable")
        fencesConnections = isOn("martlet.transaction.connection.fencing.enable")
    }
}
