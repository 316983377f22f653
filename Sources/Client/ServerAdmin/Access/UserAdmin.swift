import MartletAdminCore
import MartletBytes
import MartletCryptography
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPlainText
import MartletSASL
import MartletTextFormats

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
                    guard response.errorCode == .none else {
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

    /// Finds out whether a principal names a user who has no password here. False for those who cannot have one, and if the
    /// users cannot be read.
    package func lacksPassword(_ principal: Principal, completion: @escaping (Bool) -> Void) {
        let name = principal.name.text
        // A name with = is the subject of a certificate.
        guard principal.type == "User", principal != .everybody, principal != .anonymous, !name.contains("=") else {
            return completion(false)
        }
        describe { completion((try? $0.get()).map { $0[name] == nil } ?? false) }
    }

    /// Adds a user, or replaces the password. Kafka takes one mechanism in a request, so after a failure some mechanisms may have
    /// the new password. Salting it takes milliseconds.
    public func setPassword(
        _ password: String, of user: String, completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        client.changeEach(ScramMechanism.allCases, completion: completion) { mechanism, next in
            let salting = ScramSalting(randomBytes: .secureRandom(count: 17))
            var row = AlterUserScramCredentialsRequest.ScramCredentialUpsertion()
            (row.name, row.mechanism, row.iterations) = (user, mechanism.rawValue, salting.iterations)
            (row.salt, row.saltedPassword) = (salting.salt, salting.salted(password, for: mechanism))
            var request = AlterUserScramCredentialsRequest()
            request.upsertions = [row]
            alter(user, request, doing: "setting the password of \(user)", next)
        }
    }

    /// Deletes a user's password for one mechanism after another. Fails with RESOURCE_NOT_FOUND if there is none.
    public func delete(_ user: String, completion: @escaping (Result<Void, ClientError>) -> Void) {
        let described = orFail(completion) { (users: [String: [ScramMechanism]]) in
            guard let mechanisms = users[user] else {
                return completion(
                    .failure(ClientError(.broker(.resourceNotFound), "there is no user \(user.printable)")))
            }
            client.changeEach(mechanisms, completion: completion) { mechanism, next in
                var row = AlterUserScramCredentialsRequest.ScramCredentialDeletion()
                (row.name, row.mechanism) = (user, mechanism.rawValue)
                var request = AlterUserScramCredentialsRequest()
                request.deletions = [row]
                alter(user, request, doing: "deleting the user \(user)", next)
            }
        }
        describe(completion: described)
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
