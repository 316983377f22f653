import MartletAdminCore
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

/// Reads the plan of Martlet's balancer, and marks brokers as in maintenance.
package struct BalancerAdmin {
    package let client: Client

    package init(client: Client) { self.client = client }

    /// Has the controller make a plan for the cluster as it is now.
    ///
    /// - Parameter completion: gets nil if the brokers have no balancer.
    package func describe(completion: @escaping AdminCompletion<DescribeBalancerResponse?>) {
        client.send(DescribeBalancerRequest(), to: .controller, refusal: \.errorCode.retriedByAdministration) {
            result in
            switch result {
            case .failure(let error) where error.code == .unsupportedVersion: completion(.success(nil))
            case .failure(let error): completion(.failure(error))
            case .success(let response) where response.errorCode == .none: completion(.success(response))
            case .success(let response):
                completion(
                    .failure(
                        ClientError(response.errorCode, response.errorMessage, doing: "reading the balancer's plan")))
            }
        }
    }

    package func brokersInMaintenance(completion: @escaping AdminCompletion<Set<Int32>>) {
        let name = BrokerSetting.balancerMaintenanceBrokers.name
        client.admin.settings.describe(of: [.brokerDefaults], names: [name], at: .any) { results in
            completion(
                results[0].map { settings in
                    let list = settings.first { $0.name == name }?.value ?? ""
                    return Set(list.split { $0 == "," || $0 == " " }.compactMap { Int32($0) })
                })
        }
    }

    /// The broker need not be running.
    package func setMaintenance(of broker: Int32, isInMaintenance: Bool, completion: @escaping AdminCompletion<Void>) {
        client.admin.settings.setMembership(
            of: "\(broker)", in: BrokerSetting.balancerMaintenanceBrokers.name, of: .brokerDefaults,
            isMember: isInMaintenance, completion: completion)
    }
}
