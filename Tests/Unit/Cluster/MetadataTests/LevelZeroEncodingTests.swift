import MartletBytes
import Testing

@testable import MartletMetadata

@Suite struct LevelZeroEncodingTests {
    /// A fact as level 1 stores it, and as the builds before that level did.
    struct Forms: Sendable {
        let new: MetadataRecord
        let old: MetadataRecord
    }

    private static let rule = MetadataRecordTests.copiedRule
    private static let group = ConfigurationResource(kind: .group, name: "g")
    private static let secret: [UInt8] = Array(1...32)
    private static let authorText =
        #"{"principals":["User:u","Group:t"],"hosts":["::1"],"clientId":"c","hadCredentials":true}"#
    private static let author = MetadataRecord.settingAuthor(
        SettingAuthorRecord(group: "g", setting: "k", author: MetadataRecordTests.author))
    private static let oldBroker = BrokerRegistrationRecord(
        brokerId: 2, brokerEpoch: 7, incarnationId: .zero, endpoints: [], rack: nil,
        features: [
            SupportedFeature(name: "martlet.authorizer", minimum: 0, maximum: 1),
            SupportedFeature(name: "martlet.authentication", minimum: 0, maximum: 1),
            SupportedFeature(name: "martlet.remote.version", minimum: 0, maximum: 2),
        ], logDirectories: [], isFenced: false)

    static let facts: [Forms] = [
        Forms(new: MetadataRecordTests.protectedBroker, old: .brokerRegistration(oldBroker)),
        Forms(new: .account(.secretWithoutUsers(secret)), old: .account(.secret(secret + [0]))),
        Forms(new: .account(.secret(secret)), old: .account(.secret(secret))),
        Forms(new: .mirror(.ruleOrigins(rule, "a")), old: .mirror(.rule(mirror: "/a", rule, isHeld: true))),
        Forms(
            new: .mirror(.schemaOrigins(mirror: "m", "a")),
            old: .mirror(.topic(.zero, MirroredTopic(mirror: "m", sourceName: "a", sourceID: .zero)))),
        Forms(
            new: author,
            old: .configuration(ConfigurationRecord(resource: group, key: "martlet.author.of.k", value: authorText))),
    ]

    /// The image of a cluster with the mirror `m`.
    private func image(after records: [MetadataRecord]) throws -> ClusterImage {
        var delta = ClusterDelta(base: .empty)
        try delta.replay(.mirror(.settings(mirror: "m", [:])), at: .start)
        for record in records { try delta.replay(record, at: .start) }
        return delta.image
    }

    @Test(arguments: facts) func aChangeHasTheFormOfItsLevel(_ fact: Forms) {
        let records: [MetadataRecord] = [fact.new, .formatLevel(.one), fact.new]
        #expect(records.storable(startingAt: .zero) == [fact.old, .formatLevel(.one), fact.new])
        #expect([fact.new].storable(startingAt: .one) == [fact.new])
    }

    @Test(arguments: facts) func aSnapshotHasTheFormOfItsLevel(_ fact: Forms) throws {
        #expect(try image(after: [fact.old]) == image(after: [fact.new]))
        #expect(try image(after: [fact.new]).snapshotRecords().contains(fact.old))
        let raised = try image(after: [fact.old, .formatLevel(.one)]).snapshotRecords()
        #expect(raised.first == .formatLevel(.one))
        #expect(raised.contains(fact.new))
    }

    @Test(arguments: MetadataRecordTests.samples) func decodingReversesEncoding(_ record: MetadataRecord) {
        #expect(LevelZeroEncoding.decode(LevelZeroEncoding.encode(record)) == record)
    }

    @Test func aSnapshotWithAnotherAuthorChangesTheGroup() throws {
        let snapshot = MetadataSnapshot(try image(after: [Self.author]))
        let delta = try ClusterDelta(base: .empty, snapshot: snapshot)
        #expect(delta.changedConfigurations == [Self.group])
        #expect(delta.image.configuration(of: Self.group).isEmpty)
    }
}
