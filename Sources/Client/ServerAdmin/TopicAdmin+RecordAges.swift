import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMetadata

extension TopicAdmin {
    /// Fails unless the age of every record that a trim by time would delete is known.
    ///
    /// Apache Kafka and earlier versions of Martlet pass over records without a timestamp when they search by time, even if
    /// these were just written. If the cluster may have such a broker, this reads all records that the plan deletes.
    package func checkAges(in moves: [OffsetMove], completion: @escaping AdminCompletion<Void>) {
        client.admin.cluster.describeFeatures { result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let features) where Self.searchesByWriteTime(features: features): completion(.success(()))
            case .success: requireTimestamps(in: moves, completion: completion)
            }
        }
    }

    /// Whether all brokers honour `usesWriteTimes` in ListOffsets. Every version that supports format level 1 does.
    private static func searchesByWriteTime(features: [ClusterFeature]) -> Bool {
        let format = features.first { $0.name == FormatLevel.feature.name }
        guard let level = format?.level else { return false }
        return level >= FormatLevel.one.rawValue
    }

    private func requireTimestamps(in moves: [OffsetMove], completion: @escaping AdminCompletion<Void>) {
        findMissingTimestamp(in: moves) { result in
            switch result {
            case .success(nil):
                completion(.success(()))
            case .success(let partition?):
                let message = "\(partition) has records without a timestamp, and this cluster does not tell their age"
                completion(.failure(ClientError(.broker(.policyViolation), message)))
            case .failure(let error):
                let message = "the records cannot be read to check their timestamps: \(error.message)"
                completion(.failure(ClientError(error.code, message)))
            }
        }
    }
}
