extension BrokerConfiguration {
    /// The settings `martlet.balancer.*`.
    public struct Balancer: Sendable, Equatable {
        public let isEnabled: Bool
        public let interval: Int64
        public let brokerTimeout: Int64
        public let diskPercent: Int
        public let bytesPerSecond: Int64
        public let brokersInMaintenance: [Int32]

        init(_ settings: BrokerSettings) {
            isEnabled = settings[.balancerEnable]
            interval = settings[.balancerIntervalMs]
            brokerTimeout = settings[.balancerBrokerTimeoutMs]
            diskPercent = Int(settings[.balancerDiskPercent])
            bytesPerSecond = settings[.balancerThrottledRate]
            brokersInMaintenance = settings[.balancerMaintenanceBrokers].compactMap { Int32($0) }
        }
    }
}
