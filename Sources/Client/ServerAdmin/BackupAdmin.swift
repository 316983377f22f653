import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime
import MartletTextFormats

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
        send(request: ManageBackupRequest(action: action.rawValue, isForced: isForced), completion: completion)
    }

    private func send(request: ManageBackupRequest, completion: @escaping AdminCompletion<ManageBackupResponse>) {
        let action = BackupAction(rawValue: request.action)
        let responded = orFail(completion) { (response: ManageBackupResponse) in
            guard response.errorCode == .none else {
                return completion(.failure(ClientError(response.errorCode, response.errorMessage, doing: "the backup")))
            }
            completion(.success(response))
        }
        guard action == .checkpoint || action == .claim || action == .verify else {
            return client.send(
                request, to: .controller, refusal: \.errorCode.retriedByAdministration, completion: responded)
        }
        sendOnce(request, completion: responded)
    }

    /// Sends a request that waits for the bucket. It is not retried: each attempt would write another point, store or pin.
    func sendOnce<Request: KafkaRequest>(_ request: Request, completion: @escaping AdminCompletion<Request.Response>) {
        // The first request finds the controller, with the usual retries.
        let found = orFail(completion) { (_: ManageBackupResponse) in
            client.attempt(request, to: .controller, timeout: Self.checkpointTimeout, completion: completion)
        }
        send(.describe, completion: found)
    }

    /// Has the cluster compare the bucket's listing with its pointers now, and repair what is damaged.
    ///
    /// - Parameters:
    ///   - topics: those that are read and reported; empty for all.
    ///   - readsRecords: whether the controller also downloads the records, and compares them with their checksums.
    ///   - completion: gets the status, with up to 1,000 ranges that were repaired or are still damaged, the damaged ones
    ///     first. It gets nil if no backup is running.
    package func verifyBucket(
        topics: [String], readsRecords: Bool,
        completion: @escaping AdminCompletion<ManageBackupResponse?>
    ) {
        let described = orFail(completion) { (status: ManageBackupResponse) in
            guard status.kind == .running else { return completion(.success(nil)) }
            let request = ManageBackupRequest(
                action: BackupAction.verify.rawValue, topics: topics, readsRecords: readsRecords)
            send(request: request) { result in completion(result.map { $0 }) }
        }
        send(.describe, completion: described)
    }
}

extension ManageBackupResponse {
    package var kind: BackupStatusKind? { BackupStatusKind(rawValue: state) }
}

extension ManageBackupResponse.BucketDamage {
    /// A state that this version does not know counts as a repair that has not ended.
    package var kind: BucketDamageState { BucketDamageState(rawValue: state) ?? .repairing }

    /// For example `orders-3, offsets 10 to 19: lost (KEY)`.
    package var text: String { "\(place): \(kind) (\(object))" }

    var place: String { "\(topic)-\(partition), offsets \(startOffset) to \(endOffset - 1)" }

    package var json: JSON {
        JSON(members: [
            "topic": .string(topic), "partition": .integer(partition), "startOffset": .integer(startOffset),
            "endOffset": .integer(endOffset), "object": .string(object), "state": .string("\(kind)"),
        ])
    }
}
