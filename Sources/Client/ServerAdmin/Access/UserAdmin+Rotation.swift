import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPlainText

/// Changes a password without an outage: the user has two passwords, until all clients have the new one.
extension UserAdmin {
    /// Gives a user a new password, and keeps the present one valid.
    package func rotatePassword(of user: String, to password: String, completion: @escaping AdminCompletion<Void>) {
        let found = orFail(completion) { (stored: DescribedUser) in
            var request = AlterUserScramCredentialsRequest(CredentialChange.all(to: password), of: user, stored: stored)
            request.keepsPreviousPasswords = true
            // A broker that would ignore this flag refuses the request, because it names two mechanisms.
            alter(user, request, doing: "rotating the password of \(user)") { result in
                guard case .failure(let error) = result, error.code == .broker(.duplicateResource) else {
                    return completion(result)
                }
                let reason = "these brokers cannot keep two passwords for a user; that needs Martlet at format level 8"
                completion(.failure(ClientError(.broker(.policyViolation), reason)))
            }
        }
        find(user, completion: found)
    }

    /// Ends a user's previous password, if there is one.
    ///
    /// - Parameter force: whether to go ahead although connections use that password. They are closed then.
    package func retirePassword(of user: String, force: Bool, completion: @escaping AdminCompletion<Void>) {
        let retire = orFail(completion) { (_: Void) in
            let request = AlterUserScramCredentialsRequest(retirements: [user])
            alter(user, request, doing: "retiring the previous password of \(user)", completion: completion)
        }
        if force { return retire(.success(())) }
        let described = orFail(completion) { (cluster: ClusterMetadata) in
            client.changeEach(cluster.brokers.keys.sorted(), completion: retire) { broker, next in
                checkPreviousPasswordIsUnused(of: user, at: broker, completion: next)
            }
        }
        client.describeCluster(topics: [], completion: described)
    }

    private func checkPreviousPasswordIsUnused(
        of user: String, at broker: Int32, completion: @escaping AdminCompletion<Void>
    ) {
        let described = orFail(completion) { (users: [Name: DescribedUser]) in
            let count = users[Name(user)]?.previousPasswordConnections ?? 0
            guard count > 0 else { return completion(.success(())) }
            let reason = """
                broker \(broker) still has \(counted(count, "connection")) with the previous password of \(user.onOneLine). \
                Give those clients the new one, or cut them off with 'martlet user retire --force'
                """
            completion(.failure(ClientError(.broker(.policyViolation), reason)))
        }
        describeUsers([user], at: .node(broker), completion: described)
    }
}
