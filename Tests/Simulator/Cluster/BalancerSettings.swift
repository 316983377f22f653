/// Lets the balancer act within the seconds that a disturbance lasts.
enum BalancerSettings {
    /// Empty for three of four seeds.
    static func settings(withSeed seed: UInt64) -> [String: String] {
        guard seed % 4 == 2 else { return [:] }
        return [
            "martlet.balancer.enable": "true", "martlet.balancer.interval.ms": "500",
            "martlet.balancer.broker.timeout.ms": "1000",
            "martlet.balancer.throttled.rate": "20000",
        ]
    }
}
