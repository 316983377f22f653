import MartletBytes
import MartletConfiguration
import MartletMetadata

extension Controller {
    /// Why this broker's settings must not serve the cluster: they lack a protection that a registered broker has. nil if
    /// they may. Every broker decides on changes of the metadata, so one open broker would open the whole cluster.
    ///
    /// - Parameter isAlone: then only the last run counts. Other registrations remain from an earlier `node.id`.
    public func refusalOfOpenStart(isAlone: Bool) -> String? {
        let newestFirst = image.brokers.values.sorted { $0.epoch.rawValue > $1.epoch.rawValue }
        let mode = image.configuration(of: .allBrokers)[BrokerKeys.authorizerMode]
        return newestFirst.prefix(isAlone ? 1 : newestFirst.count).lazy.compactMap { broker in
            configuration.refusal(
                ofDataWith: Array(broker.registration.protections), storedMode: mode,
                history: isAlone
                    ? "this data was secured in its last run" : "this cluster is secured at broker \(broker.id)")
        }.first
    }
}
