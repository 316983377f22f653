extension BrokerConfiguration {
    /// The settings of followers, and of leaders towards them. Times are in milliseconds, sizes in bytes.
    public struct Replication: Sendable, Equatable {
        /// A follower that lacks records for this long leaves the in-sync replicas.
        public let maximumLag: Int64
        /// How long a follower's fetch waits for `fetchMinimumBytes`.
        public let fetchWait: Int64
        public let fetchMinimumBytes: Int
        /// For one partition.
        public let fetchMaximumBytes: Int
        /// For one response.
        public let fetchResponseMaximumBytes: Int
        public let fetchBackoff: Int64
        /// The partitions of a log directory that takes longer for a write or sync go to other brokers.
        public let diskTimeout: Int64
        public let requestTimeout: Int64
        /// Whether a leader sends consumers to a replica in their rack.
        public let offersReplicasByRack: Bool
        /// The listener by which brokers reach each other; nil for the first one.
        public let listener: String?

        init(_ settings: BrokerSettings) {
            maximumLag = settings[.replicaLagTimeMaxMs]
            fetchWait = settings[.replicaFetchWaitMaxMs]
            fetchMinimumBytes = Int(settings[.replicaFetchMinBytes])
            fetchMaximumBytes = Int(settings[.replicaFetchMaxBytes])
            fetchResponseMaximumBytes = Int(settings[.replicaFetchResponseMaxBytes])
            diskTimeout = settings[.diskTimeoutMs]
            fetchBackoff = settings[.replicaFetchBackoffMs]
            requestTimeout = settings[.replicaSocketTimeoutMs]
            offersReplicasByRack = settings[.replicaSelectorClass] != nil
            listener = settings.chosenInterBrokerListener?.name
        }
    }
}
