import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletSASL

extension Controller {
    /// The limit for a user's name and for a salt, so that the messages of a login stay small.
    static let maximumCredentialFieldBytes = 1_024

    /// Sets and deletes SCRAM credentials (KIP-554). As in Kafka, a request may make one change for each user.
    public func alterUserScramCredentials(
        _ request: AlterUserScramCredentialsRequest, using random: inout some RandomNumberGenerator
    ) -> ControllerResult<AlterUserScramCredentialsResponse> {
        var outcomes: [Name: Result<AccountRecord, ControllerError>] = [:]
        func consider(_ user: String, _ change: () throws(ControllerError) -> AccountRecord) {
            switch outcomes[Name(user)] {
            case nil: outcomes[Name(user)] = Result(catching: change)
            case .success:
                outcomes[Name(user)] = .failure(
                    ControllerError(.duplicateResource, "A user credential cannot be altered twice in the same request")
                )
            case .failure: break
            }
        }
        for deletion in request.deletions {
            consider(deletion.name) { () throws(ControllerError) in try record(deletion) }
        }
        for upsertion in request.upsertions {
            consider(upsertion.name) { () throws(ControllerError) in try record(upsertion) }
        }

        var records: [AccountRecord] = []
        var response = AlterUserScramCredentialsResponse()
        for (user, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
            switch outcome {
            case .success(let record):
                records.append(record)
                response.results.append(.init(nil) { $0.user = user.text })
            case .failure(let error): response.results.append(.init(error) { $0.user = user.text })
            }
        }
        return ControllerResult(records: withSecret(records, using: &random), reply: response)
    }

    /// Creates `Accounts.secret`, unless it exists.
    public func createSecret(using random: inout some RandomNumberGenerator) -> ControllerResult<Void> {
        guard image.accounts.secret == nil else { return ControllerResult(reply: ()) }
        return ControllerResult(records: [.account(.secretWithoutUsers(makeSecret(using: &random)))], reply: ())
    }

    private func makeSecret(using random: inout some RandomNumberGenerator) -> [UInt8] {
        (0..<Accounts.secretBytes).map { _ in random.next() }
    }

    /// The records for `martlet.sasl.initial.credentials`; none if the cluster has ever had a user.
    public func initialUsers(using random: inout some RandomNumberGenerator) -> [MetadataRecord] {
        guard !image.accounts.hasHadUsers else { return [] }
        return withSecret(
            configuration.sasl.initialCredentials.map { .credential(user: Name($0.user), $0.credential) },
            using: &random)
    }

    private func withSecret(_ records: [AccountRecord], using random: inout some RandomNumberGenerator)
        -> [MetadataRecord]
    {
        var records = records
        if !image.accounts.hasHadUsers, !records.isEmpty {
            let secret = image.accounts.secret ?? makeSecret(using: &random)
            records.append(.secret(secret))
        }
        return records.map { .account($0) }
    }

    private func record(_ deletion: AlterUserScramCredentialsRequest.ScramCredentialDeletion) throws(ControllerError)
        -> AccountRecord
    {
        let mechanism = try mechanism(deletion.mechanism, of: deletion.name)
        guard image.accounts.users[Name(deletion.name)]?[mechanism] != nil else {
            throw ControllerError(.resourceNotFound, "Attempt to delete a user credential that does not exist")
        }
        return .credentialRemoval(user: Name(deletion.name), mechanism)
    }

    private func record(_ upsertion: AlterUserScramCredentialsRequest.ScramCredentialUpsertion) throws(ControllerError)
        -> AccountRecord
    {
        let mechanism = try mechanism(upsertion.mechanism, of: upsertion.name)
        guard ScramMechanism.iterations.contains(upsertion.iterations) else {
            let isFew = upsertion.iterations < ScramMechanism.iterations.lowerBound
            throw ControllerError(.unacceptableCredential, isFew ? "Too few iterations" : "Too many iterations")
        }
        let sizes = 1...Self.maximumCredentialFieldBytes
        guard
            [upsertion.name.utf8.count, upsertion.salt.count, upsertion.saltedPassword.count].allSatisfy(sizes.contains)
        else {
            throw ControllerError(
                .unacceptableCredential, "Name, salt and salted password must have 1 to \(sizes.upperBound) bytes")
        }
        let salting = ScramSalting(salt: upsertion.salt, iterations: upsertion.iterations)
        return .credential(
            user: Name(upsertion.name), ScramCredential(mechanism, salting, saltedPassword: upsertion.saltedPassword))
    }

    private func mechanism(_ number: Int8, of user: String) throws(ControllerError) -> ScramMechanism {
        guard !user.isEmpty else { throw ControllerError(.unacceptableCredential, "Username must not be empty") }
        guard let mechanism = ScramMechanism(rawValue: number) else {
            throw ControllerError(.unsupportedSaslMechanism, "Unknown SCRAM mechanism")
        }
        return mechanism
    }
}
