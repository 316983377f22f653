import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

extension ReassignmentAdmin {
    /// Finds the moves of a plan that the brokers would refuse. Finds none if this user may not ask.
    ///
    /// Only for brokers that know Martlet's options of a move. Others would begin the moves.
    package func refusals(of plan: ReassignmentPlan, completion: @escaping AdminCompletion<[ClientError]>) {
        let targets = Dictionary(uniqueKeysWithValues: plan.moves.map { ($0.partition, Optional($0.to)) })
        guard !targets.isEmpty else { return completion(.success([])) }
        send(AlterPartitionReassignmentsRequest(validateOnly: true), for: targets) { result in
            if case .failure(let error) = result, error.code == .broker(.clusterAuthorizationFailed) {
                return completion(.success([]))
            }
            completion(result.map(\.errors))
        }
    }

    /// Requests the replicas that the plan's named partitions have already. Brokers of Martlet then add no further ones.
    ///
    /// - Parameter completion: gets whether a request was accepted. It may have undone a growth that had just begun, so the
    ///   layout has to be read again.
    package func confirm(_ plan: ReassignmentPlan, completion: @escaping AdminCompletion<Bool>) {
        let targets = plan.confirmations.mapValues { Optional($0) }
        guard !targets.isEmpty else { return completion(.success(false)) }
        alter(targets) { result in
            if case .failure(let error) = result, error.code == .broker(.clusterAuthorizationFailed) {
                return completion(.success(false))
            }
            completion(result.map { _ in true })
        }
    }
}
