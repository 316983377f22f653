/// Lets the balancer act within the seconds that a disturbance lasts.
enum BalancerSettings {
    /// In bytes per second.
    static let throttledRate: Int64 = 20_000
    static let frequentPlans = [
        "martlet.balancer.enable": "true", "martlet.balancer.interval.ms": "500",
        "martlet.balancer.broker.timeout.ms": "1000", "martlet.balancer.throttled.rate": "\(throttledRate)",
    ]

    /// Empty for five of eight seeds. Those seeds that have quiet periods in `combined` make fewer plans.
    static func settings(withSeed seed: UInt64) -> [String: String] {
        if [8, 12].contains(seed % 16) {
            return frequentPlans.merging(["martlet.balancer.interval.ms": "3000"]) { $1 }
        }
        return seed % 4 == 2 ? frequentPlans : [:]
    }
}
