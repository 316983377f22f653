import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRestartSafety
import MartletRuntime

extension ClusterAdmin {
    /// A poll takes six seconds if both etcd and another broker are silent, and may have to wait for an earlier poll.
    private static let checkTimeout = Interval.seconds(13)

    /// Has a broker poll the cluster. During an upgrade, the brokers are asked in turn until one has the API.
    ///
    /// - Parameter completion: gets the error `unsupportedVersion` if none has.
    package func check(_ request: CheckClusterRequest, completion: @escaping AdminCompletion<CheckClusterResponse>) {
        client.describeCluster(topics: []) { result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let cluster):
                let brokers = cluster.brokers.keys.sorted().map(Destination.node)
                check(request, at: .any, orAt: brokers[...], completion: completion)
            }
        }
    }

    private func check(
        _ request: CheckClusterRequest, at destination: Destination, orAt others: ArraySlice<Destination>,
        completion: @escaping AdminCompletion<CheckClusterResponse>
    ) {
        client.send(request, to: destination, timeout: Self.checkTimeout, refusal: \.errorCode) { result in
            switch result {
            case .failure(let error):
                guard error.code == .unsupportedVersion, let next = others.first else { return completion(result) }
                check(request, at: next, orAt: others.dropFirst(), completion: completion)
            case .success(let response) where response.errorCode != .none:
                let doing = "checking \(request.machine ?? "the cluster")"
                completion(.failure(ClientError(response.errorCode, response.errorMessage, doing: doing)))
            case .success: completion(result)
            }
        }
    }

    /// Finds what does not run, or is not in sync. With Kafka or an earlier Martlet, only the metadata is judged.
    package func checkCompleteness(completion: @escaping AdminCompletion<CheckClusterResponse>) {
        check(CheckClusterRequest()) { result in
            guard case .failure(let error) = result, error.code == .unsupportedVersion else {
                return completion(result)
            }
            layout { layout in
                completion(layout.map { CheckClusterResponse(obstacles: ClusterState($0).obstaclesToCompleteness) })
            }
        }
    }
}

extension ClusterState {
    fileprivate init(_ layout: ClusterLayout) {
        let brokers = layout.brokers.map { Broker(id: $0.id, status: $0.isFenced ? .fenced : .running) }
        let partitions = layout.partitions.map { id, state in
            Partition(topic: id.topic, index: id.partition, replicas: state.replicas, inSync: state.inSync)
        }
        self.init(brokers: brokers, partitions: partitions, etcdMembers: nil)
    }
}
