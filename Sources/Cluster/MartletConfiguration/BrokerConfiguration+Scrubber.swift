extension BrokerConfiguration {
    /// The settings `martlet.scrubber.*`.
    public struct Scrubber: Sendable, Equatable {
        public let bytesPerSecond: Int64
        /// Milliseconds.
        public let interval: Int64

        public var isEnabled: Bool { bytesPerSecond > 0 }

        init(_ settings: BrokerSettings) {
            bytesPerSecond = settings[.scrubberBytesPerSecond]
            interval = settings[.scrubberIntervalMs]
        }
    }
}
