import MartletAdminCore
import MartletAuthorization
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
    public func describe(completion: @escaping (Result<[Name: [ScramMechanism]], ClientError>) -> Void) {
        describeCredentials { result in
            completion(result.map { users in users.mapValues { $0.map(\.mechanism) } })
        }
    }

    /// The users who have a password, with what a broker tells about each of their credentials.
    package func describeCredentials(completion: @escaping AdminCompletion<[Name: [DescribedCredential]]>) {
        var request = DescribeUserScramCredentialsRequest()
        // Empty means all.
        request.users = []
        client.send(request) { result in
            completion(
                result.flatMap { response -> Result<[Name: [DescribedCredential]], ClientError> in
                    guard response.errorCode == .none else {
                        return .failure(
                            ClientError(response.errorCode, response.errorMessage, doing: "listing the users"))
                    }
                    let users = response.results.map {
                        (Name($0.user), $0.credentialInfos.compactMap(DescribedCredential.init))
                    }
                    return .success(Dictionary(users, uniquingKeysWith: +))
                })
        }
    }

    /// The users who have a password, sorted by name.
    package func list(completion: @escaping AdminCompletion<[UserSummary]>) {
        describe { result in
            completion(
                result.map { users in
                    users.sorted { $0.key < $1.key }.map {
                        UserSummary(name: $0.text, mechanisms: $1.map(\.sasl.rawValue).sorted())
                    }
                })
        }
    }

    /// Finds out whether a principal names a user who has no password here. False for those who cannot have one, and if the
    /// users cannot be read.
    package func lacksPassword(_ principal: Principal, completion: @escaping (Bool) -> Void) {
        guard let name = principal.passwordUser else { return completion(false) }
        describe { completion((try? $0.get()).map { $0[Name(name)] == nil } ?? false) }
    }

    /// Adds a user, or replaces the password. Kafka takes one mechanism in a request, so after a failure some mechanisms may have
    /// the new password. Salting it takes milliseconds.
    public func setPassword(
        _ password: String, of user: String, completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        client.changeEach(ScramMechanism.allCases, completion: completion) { mechanism, next in
            setPassword(
                password, of: user, for: mechanism, iterations: ScramMechanism.iterations.lowerBound, completion: next)
        }
    }

    /// Adds or replaces a user's password for one mechanism.
    package func setPassword(
        _ password: String, of user: String, for mechanism: ScramMechanism, iterations: Int32,
        completion: @escaping AdminCompletion<Void>
    ) {
        let salting = ScramSalting(randomBytes: .secureRandom(count: 17), iterations: iterations)
        var request = AlterUserScramCredentialsRequest()
        request.upsertions = [
            .init(
                name: user, mechanism: mechanism.rawValue, iterations: iterations, salt: salting.salt,
                saltedPassword: salting.salted(password, for: mechanism))
        ]
        alter(user, request, doing: "setting the password of \(user)", completion)
    }

    /// Deletes a user's password for one mechanism after another. Fails with RESOURCE_NOT_FOUND if there is none.
    public func delete(_ user: String, completion: @escaping (Result<Void, ClientError>) -> Void) {
        let described = orFail(completion) { (users: [Name: [ScramMechanism]]) in
            guard let mechanisms = users[Name(user)] else {
                return completion(
                    .failure(ClientError(.broker(.resourceNotFound), "there is no user \(user.printable)")))
            }
            client.changeEach(mechanisms, completion: completion) { mechanism, next in
                deletePassword(of: user, for: mechanism, completion: next)
            }
        }
        describe(completion: described)
    }

    /// Deletes a user's password for one mechanism. Fails with RESOURCE_NOT_FOUND if there is none.
    package func deletePassword(
        of user: String, for mechanism: ScramMechanism, completion: @escaping AdminCompletion<Void>
    ) {
        var request = AlterUserScramCredentialsRequest()
        request.deletions = [.init(name: user, mechanism: mechanism.rawValue)]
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

/// What a broker tells about a user's password for one mechanism (KIP-554).
package struct DescribedCredential {
    package let mechanism: ScramMechanism
    package let iterations: Int32

    /// Nil for a mechanism that this client does not know.
    fileprivate init?(_ row: DescribeUserScramCredentialsResponse.CredentialInfo) {
        guard let mechanism = ScramMechanism(rawValue: row.mechanism) else { return nil }
        self.mechanism = mechanism
        iterations = row.iterations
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
