import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// Sends the commands for the backup to Martlet's controller. With other brokers they fail with `unsupportedVersion`.
package struct BackupAdmin {
    /// A round uploads for one interval at most, and may have to wait for the one before it.
    private static let checkpointTimeout = Interval.seconds(3_600)

    package let client: Client

    /// Performs an action, and gives the status of the backup afterwards.
    ///
    /// - Parameter isForced: for `disable`, whether partitions that still recover are to serve what they have.
    package func send(
        _ action: BackupAction, isForced: Bool = false, completion: @escaping AdminCompletion<ManageBackupResponse>
    ) {
        let request = ManageBackupRequest(action: action.rawValue, isForced: isForced)
        let responded = orFail(completion) { (response: ManageBackupResponse) in
            guard response.errorCode == .none else {
                return completion(.failure(ClientError(response.errorCode, response.errorMessage, doing: "the backup")))
            }
            completion(.success(response))
        }
        guard action == .checkpoint || action == .claim else {
            return client.send(
                request, to: .controller, refusal: \.errorCode.retriedByAdministration, completion: responded)
        }
        // These two wait for the bucket, and are not retried: each attempt would write another point or store.
        // The first request finds the controller, with the usual retries.
        let found = orFail(completion) { (_: ManageBackupResponse) in
            client.attempt(request, to: .controller, timeout: Self.checkpointTimeout, completion: responded)
        }
        send(.describe, completion: found)
    }
}

extension ManageBackupResponse {
    package var kind: BackupStatusKind? { BackupStatusKind(rawValue: state) }
}
