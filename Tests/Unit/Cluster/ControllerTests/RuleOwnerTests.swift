import MartletAuthorization
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

/// The cluster remembers which files of declarations have set an ACL or a limit.
@Suite struct RuleOwnerTests {
    private static let key = "producer_byte_rate"

    private var cluster: TestCluster
    private let acl = AclBinding(.allow, .user("shop"), .read, ResourcePattern(.topic, "orders"), host: "*")
    private let entity = ClientQuotaEntity([.init(kind: .clientId, name: "export")])

    init() throws { cluster = try TestCluster() }

    private var owners: [[String]] {
        [cluster.image.owners(of: .acl(acl)), cluster.image.owners(of: .quota(entity, key: Self.key))]
    }

    private mutating func setBoth(owner: String, formerOwners: [String] = []) throws {
        var request = CreateAclsRequest()
        request.creations = [.init(acl)]
        request.owner = owner
        request.formerOwners = formerOwners
        try cluster.take(cluster.controller.createAcls(request).records)
        try setLimit(to: 5, owner: owner, formerOwners: formerOwners)
    }

    private mutating func removeBoth(formerOwners: [String]) throws {
        let request = DeleteAclsRequest(filters: [.init(exactly: acl)], formerOwners: formerOwners)
        try cluster.take(cluster.controller.deleteAcls(request).records)
        try setLimit(to: nil, owner: "", formerOwners: formerOwners)
    }

    private mutating func setLimit(to value: Double?, owner: String, formerOwners: [String] = []) throws {
        var entry = AlterClientQuotasRequest.EntryData()
        entry.entity = [.init(entityType: "client-id", entityName: "export")]
        entry.ops = [.init(key: Self.key, value: value ?? 0, remove: value == nil)]
        var request = AlterClientQuotasRequest()
        request.entries = [entry]
        request.owner = owner
        request.formerOwners = formerOwners
        try cluster.take(cluster.controller.alterClientQuotas(request).records)
    }

    @Test mutating func aRuleBelongsToAllFilesThatHaveSetItUntilItIsSetInAnotherWay() throws {
        for owner in ["/a.yaml", "/b.yaml", "/a.yaml"] { try setBoth(owner: owner) }
        #expect(owners == [["/a.yaml", "/b.yaml"], ["/a.yaml", "/b.yaml"]])
        try setBoth(owner: "/b.yaml", formerOwners: ["/a.yaml", "/b.yaml"])
        #expect(owners == [["/b.yaml"], ["/b.yaml"]])
        try setBoth(owner: "")
        #expect(owners == [[], []])
    }

    @Test mutating func aRuleEndsWithItsLastOwner() throws {
        for owner in ["/a.yaml", "/b.yaml"] { try setBoth(owner: owner) }
        try removeBoth(formerOwners: ["/b.yaml"])
        #expect(owners == [["/a.yaml"], ["/a.yaml"]])
        #expect(cluster.image.acls.contains(acl) && cluster.image.quotas(of: entity) == [Self.key: 5])
        try removeBoth(formerOwners: ["/a.yaml"])
        #expect(!cluster.image.acls.contains(acl) && cluster.image.quotas(of: entity).isEmpty)
    }

    @Test mutating func ownersAreInSnapshotsAndEndWithTheirRule() throws {
        for owner in ["/b.yaml", "/a.yaml"] { try setBoth(owner: owner) }
        var copy = try TestCluster(brokers: 0)
        try copy.take(cluster.image.snapshotRecords())
        #expect(copy.image.owners(of: .acl(acl)) == ["/b.yaml", "/a.yaml"])
        try removeBoth(formerOwners: [])
        #expect(!cluster.image.acls.contains(acl) && owners == [[], []])
    }

    @Test mutating func theOldestOwnerGivesWay() throws {
        let names = (0...RuleOwnerRecord.maximumOwners).map { "/\($0).yaml" }
        for name in names { try setBoth(owner: name) }
        #expect(owners[0] == Array(names.dropFirst()))
    }

    @Test mutating func anEarlierFormatStoresNone() throws {
        try cluster.take([.formatLevel(.seven)])
        try setBoth(owner: "/a.yaml")
        #expect(cluster.image.acls.contains(acl) && owners == [[], []])
    }

    @Test mutating func aLongNameIsRefused() throws {
        try setBoth(owner: String(repeating: "x", count: RuleOwnerRecord.maximumOwnerBytes + 1))
        #expect(!cluster.image.acls.contains(acl) && cluster.image.quotas(of: entity).isEmpty)
    }
}
