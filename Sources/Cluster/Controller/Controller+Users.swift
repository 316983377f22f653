import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletSASL

extension Controller {
    /// Sets and deletes SCRAM credentials (KIP-554). The changes of one user are all made, or none is.
    public func alterUserScramCredentials(
        _ request: AlterUserScramCredentialsRequest, using random: inout some RandomNumberGenerator
    ) -> ControllerResult<AlterUserScramCredentialsResponse> {
        var outcomes: [Name: Result<UserChange, ControllerError>] = [:]
        func consider(_ user: String, _ step: (inout UserChange) throws(ControllerError) -> Void) {
            let outcome = outcomes[Name(user)] ?? .success(UserChange(of: Name(user), in: image, request: request))
            guard case .success(var change) = outcome else { return }
            do throws(ControllerError) {
                try step(&change)
                outcomes[Name(user)] = .success(change)
            } catch {
                outcomes[Name(user)] = .failure(error)
            }
        }
        for deletion in request.deletions {
            consider(deletion.name) { (change) throws(ControllerError) in try change.delete(deletion.mechanism) }
        }
        for upsertion in request.upsertions {
            consider(upsertion.name) { (change) throws(ControllerError) in try change.set(upsertion) }
        }
        for user in request.retirements {
            consider(user) { (change) throws(ControllerError) in try change.retire() }
        }

        let ownLogin = image.isShared ? BrokerLogin(configuration) : nil
        var records: [AccountRecord] = []
        var deletedUsers: Set<Principal> = []
        var acls = image.acls
        var aclRecords: [AclRecord] = []
        var response = AlterUserScramCredentialsResponse()
        for (user, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
            do throws(ControllerError) {
                let change = try outcome.get()
                try ownLogin?.check(change)
                var revocations: [AclRecord] = []
                if change.deletesUser, request.revokesGrants {
                    revocations = try revokeGrants(of: .user(user.text), in: &acls)
                }
                aclRecords += revocations
                records += change.records
                if change.deletesUser { deletedUsers.insert(.user(user.text)) }
                var row = AlterUserScramCredentialsResponse.AlterUserScramCredentialsResult(nil)
                row.user = user.text
                row.changesOfAcls = revocations.map(\.changeText)
                response.results.append(row)
            } catch {
                response.results.append(.init(error) { $0.user = user.text })
            }
        }
        records += removeTokens(of: deletedUsers)
        let all = aclRecords.map(MetadataRecord.acl) + withSecret(records, using: &random)
        return ControllerResult(records: all, reply: response)
    }

    /// A token ends with its owner. It also ends with the user who has requested it for another, and so knows its HMAC.
    private func removeTokens(of users: Set<Principal>) -> [AccountRecord] {
        guard !users.isEmpty else { return [] }
        let tokens = image.accounts.tokens.values.filter { users.contains($0.owner) || users.contains($0.requester) }
        return tokens.map(\.id).sorted().map { .tokenRemoval(id: $0) }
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
}
