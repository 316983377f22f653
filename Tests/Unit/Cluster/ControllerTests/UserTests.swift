import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletSASL
import Testing

@testable import MartletController

extension TestCluster {
    fileprivate mutating func alter(_ request: AlterUserScramCredentialsRequest) throws -> ErrorCode {
        let result = controller.alterUserScramCredentials(request, using: &random)
        try take(result.records)
        return result.reply.results[0].errorCode
    }

    /// Sets a password for both mechanisms.
    @discardableResult
    fileprivate mutating func set(
        _ password: String, of user: String = "ann", keeps: Bool = false, salt: [UInt8] = [1]
    ) throws -> ErrorCode {
        var request = AlterUserScramCredentialsRequest(changesSeveralMechanisms: true, keepsPreviousPasswords: keeps)
        let salting = ScramSalting(salt: salt, iterations: 4096)
        request.upsertions = ScramMechanism.allCases.map { mechanism in
            .init(
                name: user, mechanism: mechanism.rawValue, iterations: salting.iterations, salt: salt,
                saltedPassword: salting.salted(password, for: mechanism))
        }
        return try alter(request)
    }

    fileprivate mutating func remove(_ user: String, _ mechanisms: [ScramMechanism], revokesGrants: Bool = false) throws
        -> ErrorCode
    {
        var request = AlterUserScramCredentialsRequest(changesSeveralMechanisms: true, revokesGrants: revokesGrants)
        request.deletions = mechanisms.map { .init(name: user, mechanism: $0.rawValue) }
        return try alter(request)
    }

    fileprivate mutating func retire() throws -> ErrorCode {
        try alter(AlterUserScramCredentialsRequest(retirements: ["ann"]))
    }

    /// Those of the passwords `a`, `b` and `c` with which ann can log in.
    fileprivate var validPasswords: [String] {
        ["a", "b", "c"].filter { image.accounts.credential(of: "ann", .sha512, matching: $0) != nil }
    }
}

/// Changes of passwords, their rotation, and what ends with a user.
@Suite struct UserTests {
    @Test func aRotationKeepsThePreviousPasswordUntilItIsRetired() throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        #expect(try cluster.set("b", keeps: true) == .none)
        #expect(cluster.validPasswords == ["a", "b"])
        #expect(try cluster.set("c", keeps: true) == .policyViolation)
        var restored = ClusterDelta(base: .empty)
        for record in cluster.image.snapshotRecords() { try restored.replay(record, at: .start) }
        #expect(restored.image.accounts == cluster.image.accounts)
        #expect(try cluster.retire() == .none)
        #expect(try cluster.retire() == .none)
        #expect(cluster.validPasswords == ["b"])
    }

    @Test(arguments: [false, true]) func theSamePasswordChangesNothing(keeps: Bool) throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        try cluster.set("b", keeps: true)
        let before = cluster.image
        #expect(try cluster.set("b", keeps: keeps) == .none)
        #expect(cluster.image == before)
    }

    @Test func aRotationCanBeTakenBack() throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        try cluster.set("b", keeps: true)
        #expect(try cluster.set("a", keeps: true) == .none)
        #expect(try cluster.retire() == .none)
        #expect(cluster.validPasswords == ["a"])
    }

    @Test func aNewPasswordOrADeletionEndsBothPasswords() throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        try cluster.set("b", keeps: true)
        try cluster.set("c")
        #expect(cluster.validPasswords == ["c"])
        try cluster.set("a", keeps: true)
        #expect(try cluster.remove("ann", ScramMechanism.allCases) == .none)
        #expect(cluster.validPasswords.isEmpty)
    }

    @Test func aRotationNeedsTheSaltAndTheFormatLevel() throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        #expect(try cluster.set("b", keeps: true, salt: [2]) == .unacceptableCredential)
        try cluster.take([.formatLevel(.seven)])
        #expect(try cluster.set("b", keeps: true) == .policyViolation)
        #expect(cluster.validPasswords == ["a"])
    }

    @Test func onlyARequestThatAsksForItChangesSeveralMechanisms() throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        var request = AlterUserScramCredentialsRequest()
        request.deletions = ScramMechanism.allCases.map { .init(name: "ann", mechanism: $0.rawValue) }
        #expect(try cluster.alter(request) == .duplicateResource)
        #expect(try cluster.remove("ann", [.sha512, .sha512]) == .duplicateResource)
        #expect(cluster.validPasswords == ["a"])
    }

    @Test func tokensEndWithTheirOwnerOrTheirRequester() throws {
        var cluster = try TestCluster()
        try cluster.set("a")
        for (id, owner, requester) in [("own", "ann", "bob"), ("made", "bob", "ann"), ("other", "bob", "bob")] {
            let token = DelegationToken(
                id: Name(id), owner: .user(owner), requester: .user(requester), renewers: [.user("ann")], hmac: [1],
                issuedMs: 0, lifetimeMs: 1)
            try cluster.take([.account(.token(token))])
        }
        #expect(try cluster.remove("ann", [.sha256]) == .none)
        #expect(cluster.image.accounts.tokens.count == 3)
        #expect(try cluster.remove("ann", [.sha512]) == .none)
        #expect(cluster.image.accounts.tokens.values.map(\.id) == ["other"])
    }

    @Test func thePasswordOfTheBrokersCanOnlyBeRotated() throws {
        let login = #"org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="a";"#
        var cluster = try TestCluster.shared(
            brokers: 2,
            settings: [
                ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT"),
                ("inter.broker.listener.name", "PLAINTEXT"), ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
                ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
                ("listener.name.plaintext.scram-sha-512.sasl.jaas.config", login),
            ])
        #expect(try cluster.set("a") == .none)
        #expect(try cluster.set("b") == .policyViolation)
        #expect(try cluster.remove("ann", ScramMechanism.allCases) == .policyViolation)
        #expect(try cluster.set("b", keeps: true) == .none)
        #expect(try cluster.retire() == .policyViolation)
        #expect(try cluster.set("b", of: "bob") == .none)
        #expect(cluster.validPasswords == ["a", "b"])
    }
}

@Suite struct DeletedUserTests {
    private static func rule(_ permission: AclPermission, _ user: String, _ topic: Name) -> AclBinding {
        AclBinding(permission, .user(user), .read, ResourcePattern(.topic, topic))
    }

    private let own = rule(.allow, "ann", "own")
    private let shared = rule(.allow, "ann", "shared")
    private let others = [rule(.deny, "ann", "cards"), rule(.allow, "bob", "shared"), rule(.allow, "*", "news")]

    private func cluster(settings: [(String, String)] = []) throws -> TestCluster {
        var cluster = try TestCluster(settings: settings)
        try cluster.set("secret")
        try cluster.take(([own, shared] + others).map { .acl(AclRecord($0)) })
        return cluster
    }

    @Test func grantsEndWithTheLastPasswordAndDenialsStay() throws {
        var cluster = try cluster()
        #expect(try cluster.remove("ann", [.sha256], revokesGrants: true) == .none)
        #expect(cluster.image.acls.contains(own))
        #expect(try cluster.remove("ann", [.sha512], revokesGrants: true) == .none)
        #expect(Set(cluster.image.acls.all) == Set(others))
    }

    @Test func kafkasRequestDeletesOnlyPasswords() throws {
        var cluster = try cluster()
        #expect(try cluster.remove("ann", ScramMechanism.allCases) == .none)
        #expect(Set(cluster.image.acls.all) == Set([own, shared] + others))
    }

    @Test func noResourceIsOpenedToEverybody() throws {
        var cluster = try cluster(settings: [("allow.everyone.if.no.acl.found", "true")])
        #expect(try cluster.remove("ann", ScramMechanism.allCases, revokesGrants: true) == .none)
        #expect(Set(cluster.image.acls.all) == Set(others + [Self.rule(.deny, "ann", "own")]))
    }

    @Test func theRulesForEverybodyAreNobodysOwn() throws {
        var cluster = try cluster()
        try cluster.set("secret", of: "*")
        #expect(try cluster.remove("*", ScramMechanism.allCases, revokesGrants: true) == .none)
        #expect(cluster.image.acls.count == 5)
    }
}
