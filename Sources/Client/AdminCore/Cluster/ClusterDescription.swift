import MartletKafkaClientCore
import MartletKafkaConnections
import MartletTextFormats

/// The brokers of a cluster, with its features and their log directories.
package struct ClusterDescription {
    package let id: String?
    package let controller: Int32?
    /// Ordered by ID.
    package let brokers: [ClusterMetadata.Broker]
    package let features: [ClusterFeature]
    package var directories: [Int32: Result<[DescribedLogDirectory], ClientError>] = [:]

    /// Errors of log directories.
    package var problems: [ClientError] {
        brokers.flatMap { broker -> [ClientError] in
            switch directories[broker.nodeId] {
            case .failure(let error)?: [error]
            case .success(let found)?:
                found.compactMap { directory in
                    directory.error.map {
                        ClientError(
                            .broker($0),
                            "broker \(broker.nodeId) does not use \(directory.path) because of an error (\($0))")
                    }
                }
            case nil: []
            }
        }
    }

    package func directories(of broker: ClusterMetadata.Broker) -> [DescribedLogDirectory] {
        guard case .success(let found)? = directories[broker.nodeId] else { return [] }
        return found
    }
}

extension ClusterAdmin {
    /// Describes the cluster. If a broker does not describe its log directories, the others are described all the same.
    package func describe(completion: @escaping AdminCompletion<ClusterDescription>) {
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            describeFeatures(
                completion: orFail(completion) { features in
                    let brokers = cluster.brokers.values.sorted { $0.nodeId < $1.nodeId }
                    let description = ClusterDescription(
                        id: cluster.clusterId, controller: cluster.controllerId, brokers: brokers, features: features)
                    addDirectories(of: brokers[...], to: description) { completion(.success($0)) }
                })
        }
        client.describeCluster(topics: [], completion: found)
    }

    private func addDirectories(
        of brokers: ArraySlice<ClusterMetadata.Broker>, to description: ClusterDescription,
        completion: @escaping (ClusterDescription) -> Void
    ) {
        guard let broker = brokers.first else { return completion(description) }
        describeLogDirectories(of: broker.nodeId) { result in
            var description = description
            description.directories[broker.nodeId] = result
            addDirectories(of: brokers.dropFirst(), to: description, completion: completion)
        }
    }
}

extension ClusterDescription: JSONRepresentable {
    package var json: JSON {
        let nodes = brokers.map {
            JSON(members: [
                "id": .integer($0.nodeId), "host": .string($0.endpoint.host), "port": .integer($0.endpoint.port),
                "rack": .nullable($0.rack), "logDirectories": .array(directories(of: $0).map(\.json)),
            ])
        }
        return JSON(members: [
            "clusterId": .nullable(id), "controller": .nullable(controller), "brokers": .array(nodes),
            "features": .array(features.map(\.json)),
        ])
    }
}

extension ClusterFeature: JSONRepresentable {
    package var json: JSON {
        let range = supported.map { JSON.array([.integer($0.lowerBound), .integer($0.upperBound)]) }
        return JSON(members: [
            "name": .string(name), "level": .nullable(level), "supported": range ?? .null,
        ])
    }
}

extension DescribedLogDirectory: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "path": .string(path), "error": .nullable(error.map { "\($0)" }), "partitions": .integer(partitionCount),
            "size": .integer(size), "totalBytes": .nullable(space?.total), "usableBytes": .nullable(space?.usable),
        ])
    }
}
