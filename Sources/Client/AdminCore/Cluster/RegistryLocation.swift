import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol

/// Where the brokers say that their schema registry is.
package enum RegistryLocation {
    case found(url: String)
    /// None was found, and the user may not read the settings of a broker.
    case notAuthorized
    case unknown

    package static let setting = "martlet.registry.listeners"

    /// nil unless a listener has a fixed port.
    fileprivate static func url(of listeners: String, on brokerHost: String) -> String? {
        guard let listener = listeners.split(separator: ",").first, let colon = listener.lastIndex(of: ":"),
            let port = UInt16(listener[colon...].filter(\.isNumber)), port != 0
        else { return nil }
        let scheme = listener.contains("https://") ? "https://" : "http://"
        let host = listener[..<colon].filter { $0 != " " }.replacing(scheme, with: "")
        // The broker's "localhost" is not that of this machine, where another registry may run.
        let isRelative = ["", "0.0.0.0", "[::]", "localhost", "127.0.0.1", "[::1]"].contains(host)
        return scheme + (isRelative ? "\(BrokerAddress(host: brokerHost, port: port))" : "\(host):\(port)")
    }
}

extension ClusterAdmin {
    /// Finds the registry of the first broker that serves one; those at the `preferred` addresses come first.
    package func findRegistry(
        preferring preferred: [BrokerAddress], completion: @escaping AdminCompletion<RegistryLocation>
    ) {
        func query(_ brokers: ArraySlice<(id: Int32, address: BrokerAddress)>, isRefused: Bool) {
            guard let broker = brokers.first else { return completion(.success(isRefused ? .notAuthorized : .unknown)) }
            client.admin.settings.describe(of: [.broker(broker.id)], names: [RegistryLocation.setting]) { results in
                let listeners = (try? results.first?.get())?.first?.value ?? ""
                if let url = RegistryLocation.url(of: listeners, on: broker.address.host) {
                    return completion(.success(.found(url: url)))
                }
                var isRefused = isRefused
                if case .failure(let error) = results.first, error.code == .broker(.clusterAuthorizationFailed) {
                    isRefused = true
                }
                query(brokers.dropFirst(), isRefused: isRefused)
            }
        }
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            var brokers = cluster.brokers.map { (id: $0.key, address: $0.value.endpoint) }
            _ = brokers.partition { !preferred.contains($0.address) }
            query(brokers[...], isRefused: false)
        }
        client.describeCluster(completion: found)
    }
}
