import MartletAdminCore
import MartletAuthorization
import MartletBytes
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
        describeUsers { result in
            completion(result.map { users in users.mapValues(\.mechanisms) })
        }
    }

    /// What a broker tells about the users who have a password.
    ///
    /// - Parameter names: empty for all users. One who does not exist is left out.
    package func describeUsers(
        _ names: [String] = [], at destination: Destination = .any,
        completion: @escaping AdminCompletion<[Name: DescribedUser]>
    ) {
        let request = DescribeUserScramCredentialsRequest(users: names.map { .init(name: $0) }, includeDetails: true)
        let described = orFail(completion) { (response: DescribeUserScramCredentialsResponse) in
            guard response.errorCode == .none else {
                return completion(
                    .failure(ClientError(response.errorCode, response.errorMessage, doing: "listing the users")))
            }
            let users = response.results.filter { $0.errorCode == .none }.map { (Name($0.user), DescribedUser($0)) }
            completion(.success(Dictionary(users) { first, _ in first }))
        }
        client.send(request, to: destination, completion: described)
    }

    /// Asks a broker whether a user has a password. The answer is nil at Apache Kafka, and for a caller who may not set passwords.
    package func hasPassword(
        _ password: String, user: String, stored: DescribedUser, completion: @escaping AdminCompletion<Bool?>
    ) {
        let credentials = stored.credentials.compactMap { described in
            described.salting.map { ScramCredential(described.mechanism, $0, password: password) }
        }
        guard !credentials.isEmpty else { return completion(.success(nil)) }
        let digest = ScramCredential.digest(of: credentials)
        let request = DescribeUserScramCredentialsRequest(users: [.init(name: user, passwordDigest: digest)])
        let compared = orFail(completion) { (response: DescribeUserScramCredentialsResponse) in
            let match = response.results.first?.passwordMatch ?? -1
            completion(.success(match < 0 ? nil : match == 1))
        }
        client.send(request, completion: compared)
    }

    /// The users who have a password, sorted by name.
    package func list(completion: @escaping AdminCompletion<[UserSummary]>) {
        describeUsers { result in
            completion(
                result.map { users in
                    users.sorted { $0.key < $1.key }.map { name, user in
                        UserSummary(
                            name: name.text, mechanisms: user.mechanisms.map(\.sasl.rawValue).sorted(),
                            hasPreviousPassword: user.hasPreviousPassword)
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

    /// Adds a user, or replaces the password, which ends the user's sessions. Setting the same password again changes nothing.
    /// Salting it takes milliseconds.
    ///
    /// Apache Kafka takes one mechanism in a request, so after a failure some of its mechanisms may have the new password.
    public func setPassword(
        _ password: String, of user: String, completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        change(user, by: CredentialChange.all(to: password), completion: completion)
    }

    /// Deletes a user, with its sessions, its delegation tokens and its grants. Fails with RESOURCE_NOT_FOUND if there is none.
    ///
    /// - Parameters:
    ///   - keepingAcls: whether the grants stay. At Apache Kafka they always do.
    ///   - completion: gets a line for each change of the ACLs.
    public func delete(
        _ user: String, keepingAcls: Bool, completion: @escaping (Result<[String], ClientError>) -> Void
    ) {
        let found = orFail(completion) { (stored: DescribedUser) in
            let deletions = stored.mechanisms.map(CredentialChange.delete)
            var request = AlterUserScramCredentialsRequest(deletions, of: user, stored: stored)
            request.revokesGrants = !keepingAcls
            var changesOfAcls: [String] = []
            client.change(request, subject: "the user \(user)", doing: "deleting the user \(user)") { response in
                changesOfAcls = response.results.flatMap(\.changesOfAcls)
                return response.results.first.map { ChangeResult($0.errorCode, $0.errorMessage) }
            } completion: { result in
                sendSingly(deletions, of: user, stored: stored, after: result) { completion($0.map { changesOfAcls }) }
            }
        }
        find(user, completion: found)
    }

    /// Sets and deletes a user's passwords for single mechanisms.
    package func change(_ user: String, by changes: [CredentialChange], completion: @escaping AdminCompletion<Void>) {
        describeUsers([user], at: .controller) { result in
            // The right to change users does not have to come with that to describe them.
            if case .failure(let error) = result, error.code != .broker(.clusterAuthorizationFailed) {
                return completion(.failure(error))
            }
            let stored = try? result.get()[Name(user)]
            send(changes, of: user, stored: stored, completion: completion)
        }
    }

    /// Fails with RESOURCE_NOT_FOUND if there is no such user.
    func find(_ user: String, completion: @escaping AdminCompletion<DescribedUser>) {
        let described = orFail(completion) { (users: [Name: DescribedUser]) in
            guard let found = users[Name(user)] else {
                return completion(
                    .failure(ClientError(.broker(.resourceNotFound), "there is no user \(user.onOneLine)")))
            }
            completion(.success(found))
        }
        describeUsers([user], at: .controller, completion: described)
    }

    /// Makes all changes in one request, since a user who changes their own password has no session for a second one. A broker
    /// that does not know such requests refuses all of it, and then gets one change at a time.
    private func send(
        _ changes: [CredentialChange], of user: String, stored: DescribedUser?,
        completion: @escaping AdminCompletion<Void>
    ) {
        let request = AlterUserScramCredentialsRequest(changes, of: user, stored: stored)
        let what = request.upsertions.isEmpty ? "deleting the user \(user)" : "setting the password of \(user)"
        alter(user, request, doing: what) { result in
            sendSingly(changes, of: user, stored: stored, after: result, completion: completion)
        }
    }

    /// Passes the result on, unless the broker has refused to make several changes at once.
    private func sendSingly(
        _ changes: [CredentialChange], of user: String, stored: DescribedUser?,
        after result: Result<Void, ClientError>, completion: @escaping AdminCompletion<Void>
    ) {
        guard case .failure(let error) = result, error.code == .broker(.duplicateResource), changes.count > 1 else {
            return completion(result)
        }
        client.changeEach(changes, completion: completion) { change, next in
            send([change], of: user, stored: stored, completion: next)
        }
    }

    func alter(
        _ user: String, _ request: AlterUserScramCredentialsRequest, doing what: String,
        completion: @escaping AdminCompletion<Void>
    ) {
        client.change(
            request, subject: "the user \(user)", doing: what,
            outcome: { $0.results.first.map { ChangeResult($0.errorCode, $0.errorMessage) } }, completion: completion)
    }
}

/// What a broker tells about a user (KIP-554).
package struct DescribedUser {
    package let credentials: [DescribedCredential]
    /// How many connections to that broker use the previous password; nil if there is no such password.
    let previousPasswordConnections: Int?

    fileprivate init(_ row: DescribeUserScramCredentialsResponse.DescribeUserScramCredentialsResult) {
        credentials = row.credentialInfos.compactMap(DescribedCredential.init)
        previousPasswordConnections = row.previousPasswordConnections < 0 ? nil : Int(row.previousPasswordConnections)
    }

    package var mechanisms: [ScramMechanism] { credentials.map(\.mechanism) }
    package var hasPreviousPassword: Bool { previousPasswordConnections != nil }
}

/// What a broker tells about a user's password for one mechanism.
package struct DescribedCredential {
    package let mechanism: ScramMechanism
    package let iterations: Int32
    /// Nil at Apache Kafka, which does not tell the salt.
    let salting: ScramSalting?

    /// Nil for a mechanism that this client does not know.
    fileprivate init?(_ row: DescribeUserScramCredentialsResponse.CredentialInfo) {
        guard let mechanism = ScramMechanism(rawValue: row.mechanism) else { return nil }
        self.mechanism = mechanism
        iterations = row.iterations
        let isUsable = !row.salt.isEmpty && ScramMechanism.iterations.contains(row.iterations)
        salting = isUsable ? ScramSalting(salt: row.salt, iterations: row.iterations) : nil
    }
}

/// A user who has a password.
package struct UserSummary {
    package let name: String
    /// Sorted.
    package let mechanisms: [String]
    package let hasPreviousPassword: Bool
}

extension UserSummary: JSONRepresentable {
    package var json: JSON {
        let user = JSON(members: ["user": .string(name), "mechanisms": .array(mechanisms.map(JSON.string))])
        return hasPreviousPassword ? user.merging(JSON(members: ["hasPreviousPassword": .bool(true)])) : user
    }
}
