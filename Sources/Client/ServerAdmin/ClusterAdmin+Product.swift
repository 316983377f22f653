import MartletAdminCore
import MartletKafkaClientCore

extension ClusterAdmin {
    /// Whether the brokers are Martlet's, of whichever version. Only Martlet has mirrors.
    package func isMartlet(completion: @escaping AdminCompletion<Bool>) {
        client.admin.mirrors.areSupported(completion: completion)
    }
}
