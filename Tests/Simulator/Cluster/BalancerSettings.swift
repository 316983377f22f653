/// Lets the balancer act within the seconds that a disturbance lasts.
enum BalancerSettings {
    /// Empty for five of eight seeds. Those seeds that have quiet periods in `combined` make fewer plans.
    static func settings(withSeed seed: UInt64) -> [String: String] {
        let isLeisurely = [8, 12].contains(seed % 16)
        guard seed % 4 == 2 || isLeisurely else { return [:] }
        return [
            "martlet.balancer.enable": "true", "martlet.balancer.interval.ms": isLeisurely ? "3000" : "500",
            "martlet.balancer.broker.timeout.ms": "1000", "martlet.balancer.throttled.rate": "20000",
        ]
    }
}
