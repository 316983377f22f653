import KafkaClientCore
import KafkaMessages
import SASL
import TextFormats

/// Reads and changes the users who log in with a password.
public struct UserAdmin {
    package let client: Client

    /// The users who have a password, with the mechanisms that it is kept for.
    public func describe(completion: @escaping (Result<[String: [ScramMechanism]], ClientError>) -> Void) {
        var request = DescribeUserScramCredentialsRequest()
        // Empty means all.
        request.users = []
        client.send(request) { result in
            completion(
                result.flatMap { response -> Result<[String: [ScramMechanism]], ClientError> in
                    guard response.errorCode == 0 else {
                        return .failure(
                            ClientError(response.errorCode, response.errorMessage, doing: "listing the users"))
                    }
                    let users = response.results.map {
                        ($0.user, $0.credentialInfos.compactMap { ScramMechanism(rawValue: $0.mechanism) })
                    }
                    return .success(Dictionary(users, uniquingKeysWith: +))
                })
        }
    }

    /// The same, sorted by name.
    package func list(completion: @escaping AdminCompletion<[UserSummary]>) {
        describe { result in
            completion(
                result.map { users in
                    users.sorted { $0.key < $1.key }.map {
                        UserSummary(name: $0, mechanisms: $1.map(\.sasl.rawValue).sorted())
                    }
                })
        }
    }

    /// Sets a user's password for one mechanism, which is all that Kafka takes in a request. Salting it takes milliseconds.
    public func setPassword(
        _ password: String, of user: String, for mechanism: ScramMechanism, _ salting: ScramSalting,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var row = AlterUserScramCredentialsRequest.ScramCredentialUpsertion()
        (row.name, row.mechanism, row.iterations) = (user, mechanism.rawValue, salting.iterations)
        (row.salt, row.saltedPassword) = (salting.salt, salting.salted(password, for: mechanism))
        var request = AlterUserScramCredentialsRequest()
        request.upsertions = [row]
        alter(user, request, doing: "setting the password of \(user)", completion)
    }

    /// Deletes a user's password for one mechanism. Fails with RESOURCE_NOT_FOUND if there is none.
    public func deletePassword(
        of user: String, for mechanism: ScramMechanism, completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var row = AlterUserScramCredentialsRequest.ScramCredentialDeletion()
        (row.name, row.mechanism) = (user, mechanism.rawValue)
        var request = AlterUserScramCredentialsRequest()
        request.deletions = [row]
        alter(user, request, doing: "deleting the user \(user)", completion)
    }

    private func alter(
        _ user: String, _ request: AlterUserScramCredentialsRequest, doing what: String,
        _ completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        client.change(
            request, subject: "the user \(user)", doing: what,
            outcome: { $0.results.first.map { ChangeResult($0.errorCode, $0.errorMessage) } }, completion: completion)
    }
}

/// A user who has a password.
package struct UserSummary {
    package let name: String
    /// Sorted.
    package let mechanisms: [String]
}

extension UserSummary: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "user": .string(name), "mechanisms": .array(mechanisms.map(JSON.string)),
        ])
    }
}
