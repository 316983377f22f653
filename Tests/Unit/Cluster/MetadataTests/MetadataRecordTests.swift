import MartletBytes
import MartletClocks
import MartletConfiguration
import MartletSASL
import MartletTestSupport
import Testing

@testable import MartletMetadata

@Suite struct MetadataRecordTests {
    private static let evidence = Demotion.Evidence(
        symptom: .slowDisk, measurement: .milliseconds(203), witnesses: [2, 3], wait: .seconds(30))

    static let samples: [MetadataRecord] = [
        .featureLevel(FeatureLevelRecord(name: "metadata.version", level: 30)),
        .brokerRegistration(
            BrokerRegistrationRecord(
                brokerId: 1, brokerEpoch: 7, incarnationId: UUID(high: 1, low: 2),
                endpoints: [
                    BrokerEndpoint(listener: "PLAINTEXT", host: "localhost", port: 9092, securityProtocol: 0),
                    BrokerEndpoint(listener: "INSIDE", host: "::1", port: 65535, securityProtocol: 3),
                ], rack: "räck", features: [SupportedFeature(name: "kraft.version", minimum: 0, maximum: 1)],
                logDirectories: [UUID(high: 3, low: 4)], isFenced: true)),
        .brokerRegistration(
            BrokerRegistrationRecord(
                brokerId: -1, brokerEpoch: BrokerEpoch(.max), incarnationId: .zero, endpoints: [], rack: nil,
                features: [],
                logDirectories: [], isFenced: false)),
        .brokerFencing(BrokerFencingRecord(brokerId: 1, brokerEpoch: 7, isFenced: true)),
        .brokerFencing(BrokerFencingRecord(brokerId: 1, brokerEpoch: 7, isFenced: false, isStopping: true)),
        stoppingBroker,
        protectedBroker,
        .formatLevel(.one),
        .demotion(DemotionRecord(brokerId: 1, demotion: nil)),
        .demotion(DemotionRecord(brokerId: 1, demotion: Demotion(time: WallTime(timestamp: 5), evidence: nil))),
        .demotion(DemotionRecord(brokerId: 1, demotion: Demotion(time: WallTime(timestamp: 5), evidence: evidence))),
        .settingAuthor(SettingAuthorRecord(group: "g", setting: "k", author: author)),
        .settingAuthor(SettingAuthorRecord(group: "g", setting: "k", author: nil)),
        .ruleOwner(
            RuleOwnerRecord(rule: .quota(ClientQuotaEntity([.init(kind: .user, name: "u")]), key: "k"), owner: "/f")),
        .ruleOwner(
            RuleOwnerRecord(
                rule: .quota(ClientQuotaEntity([.init(kind: .user, name: nil)]), key: "k"), owner: "/f", isRemoval: true
            )),
        .account(.sessionKeys([SessionKey(broker: 1, publicKey: Array(1...32))])),
        .account(.sessionKeys([SessionKey(broker: 2, publicKey: Array(1...32), replacedMs: 7)])),
        .account(.secretWithoutUsers(Array(1...32))),
        .brokerUnregistration(BrokerUnregistrationRecord(brokerId: 1, brokerEpoch: 7)),
        .topic(TopicRecord(name: String(repeating: "x", count: 249), id: UUID(high: 5, low: 6))),
        .partition(
            PartitionRecord(
                topicId: UUID(high: 5, low: 6), partition: 3,
                state: PartitionState(
                    replicas: [1, 2, 3], directories: [.zero, UUID(high: 1, low: 1), .zero], inSyncReplicas: [3, 1],
                    leader: -1, leaderEpoch: 4, partitionEpoch: 5))),
        partition { $0.eligibleLeaderReplicas = [2, 3] },
        partition { $0.lastKnownLeader = 2 },
        partition { $0.reassignmentBytesPerSecond = 5 },
        partition {
            $0.reassignmentBytesPerSecond = .max
            $0.election = ElectionResult(kind: .clean, leaderEpoch: 3, startOffset: 4, doubtedReplicas: [2])
        },
        .topic(TopicRecord(name: "t", id: UUID(high: 5, low: 7), replication: ReplicationChoice(factor: nil))),
        .replicationChoice(
            ReplicationChoiceRecord(topicId: UUID(high: 5, low: 7), choice: ReplicationChoice(factor: 2))),
        partition { ($0.addingReplicas, $0.removingReplicas) = ([3], [1, 2]) },
        .topicRemoval(TopicRemovalRecord(topicId: UUID(high: 5, low: 6))),
        .leaderEpochRise(LeaderEpochRiseRecord(brokerId: 9)),
        .removal(RemovalRecord(key: TopicIDPartition(topicID: .zero, partition: -1), brokers: [1, 300], offset: 7)),
        .configuration(ConfigurationRecord(resource: .topic("t"), key: "retention.ms", value: "5")),
        .configuration(ConfigurationRecord(resource: .allBrokers, key: "log.retention.ms", value: nil)),
        .configuration(
            ConfigurationRecord(
                resource: ConfigurationResource(kind: .group, name: "g"), key: "",
                value: String(repeating: "é", count: 40_000))),
        .acl(
            AclRecord(
                AclBinding(.deny, .user("ü"), .write, ResourcePattern(.topic, "a", .prefixed), host: "::1"),
                isRemoval: true)),
        .producerIds(ProducerIdsRecord(brokerId: 1, brokerEpoch: 7, nextId: 1000)),
        .account(.secret([1, 2])),
        .account(
            .credential(
                user: "ü", ScramCredential(.sha512, ScramSalting(salt: [1], iterations: 8_192), saltedPassword: [2]))),
        .account(
            .previousCredential(
                user: "ü", ScramCredential(.sha512, ScramSalting(salt: [1], iterations: 4096), saltedPassword: [9]))),
        .account(.retirement(user: "ü")),
        .account(.credentialRemoval(user: "ü", .sha256)),
        .account(
            .token(
                DelegationToken(
                    id: "t", owner: .user("a"), requester: .user("b"), renewers: [.user("c")], hmac: [3], issuedMs: 4,
                    lifetimeMs: .max))),
        .account(.tokenRemoval(id: "t")),
        .account(.logouts(user: .user("ü"), logouts(count: 1))),
        .account(.logouts(user: .user("ü"), logouts(count: Logouts.maximumSessions + 1))),
        .account(.logouts(user: .user("ü"), Logouts())),
        .mirror(.settings(mirror: "m", ["topics": "a*", "prefix": ""])),
        .mirror(.removal(mirror: "m")),
        .mirror(.topic(UUID(high: 5, low: 6), MirroredTopic(mirror: "m", sourceName: "a", sourceID: .zero))),
        .mirror(.notes(UUID(high: 5, low: 6), partition: 1, MirroredPartitionState())),
        .mirror(.notes(UUID(high: 5, low: 6), partition: 1, fullNotes)),
        .mirror(
            .rule(mirror: "m", .acl(AclBinding(.deny, .user("ü"), .all, ResourcePattern(.group, "g"))), isHeld: true)),
        .mirror(
            .rule(mirror: "m", .quota(ClientQuotaEntity([.init(kind: .user, name: nil)]), key: "k"), isHeld: false)),
        .mirror(.ruleOrigins(copiedRule, "a,b")), .mirror(.ruleOrigins(copiedRule, "")),
        .mirror(.ruleOrigins(copiedRule, nil)),
        .mirror(.schemaOrigins(mirror: "m", "a,b")),
        .mirror(.outdatedSettings(mirror: "m", true)),
        .mirror(.tombstoneRetention(UUID(high: 5, low: 6), milliseconds: 7)),
        .mirror(
            .tombstoneGuarantee(
                UUID(high: 5, low: 6), partition: 1,
                TombstoneGuarantee(scope: .everyReplica(fromOffset: 2), timestamp: 3, retentionMs: 4))),
        .clientQuota(
            ClientQuotaRecord(
                entity: ClientQuotaEntity([.init(kind: .clientId, name: nil), .init(kind: .user, name: "ü")]),
                key: "request_percentage", value: 12.5)),
        .clientQuota(
            ClientQuotaRecord(
                entity: ClientQuotaEntity([.init(kind: .address, name: "::1")]), key: "connection_creation_rate",
                value: nil)),
        .remote(.state(.notStarted)),
        .remote(.state(.disabled)),
        .remote(.state(.running(restoredStore))),
        .remote(.pointers(pointerChanges(count: 3) + [pendingRecovery])),
        .remote(.firstProducerID(1 << 32)),
        .remote(.skippedOffsets(TopicIDPartition(topicID: UUID(high: 1, low: 2), partition: 3), 100..<1 << 40)),
        .remote(
            .reservedOffsets(UUID(high: 1, low: 2), ReservedOffsets(defaultEnd: 1 << 30, ends: [0: 5, 7: 1 << 40]))),
        .remote(.formerTopicID(UUID(high: 1, low: 2), of: UUID(high: 3, low: 4))),
        .mirror(.notes(UUID(high: 5, low: 6), partition: 1, skippingNotes)),
        .mirror(
            .tombstoneGuarantee(
                UUID(high: 5, low: 6), partition: 1,
                TombstoneGuarantee(scope: .oneReplica(broker: 2, leaderEpoch: 9), timestamp: 3, retentionMs: 4))),
    ]

    private static var restoredStore: RemoteStore {
        var store = RemoteStore(id: StoreID(.max), url: "s3://bucket/prefix", lender: StoreID(2), creationTime: 3)
        store.round = 9
        store.roundToken = 4
        store.fence = 5
        store.newestPoint = "8-6-complete-0-0000000000000007"
        store.completePointTime = 6
        return store
    }

    /// Pointers to a terabyte each, with their manifests in one pack.
    private static func pointerChanges(count: Int) -> [PointerChange] {
        (0..<count).map { index in
            var pointer = RemotePointer()
            pointer.offsets = 5_000_000_000..<9_000_000_000
            pointer.lastEpoch = 200
            pointer.size = 1 << 40
            pointer.manifest = ObjectRange(
                object: RemoteObjectID(store: StoreID(1), round: 500_000, random: .max),
                bytes: index * 3_000..<(index + 1) * 3_000, checksum: .max)
            return PointerChange(TopicIDPartition(topicID: UUID(high: 5, low: 6), partition: Int32(index)), to: pointer)
        }
    }

    private static var pendingRecovery: PointerChange {
        var pointer = RemotePointer()
        pointer.recovery = PendingRecovery(abortsTransactions: true, minimumEndOffset: 7)
        return PointerChange(TopicIDPartition(topicID: UUID(high: 7, low: 8), partition: 0), to: pointer)
    }

    static let copiedRule = MirroredRule.acl(
        AclBinding(.allow, .user("u"), .read, ResourcePattern(.group, "g")))

    private static var fullNotes: MirroredPartitionState {
        var notes = MirroredPartitionState()
        (notes.halt, notes.gaps) = ("why", [1..<5, 9..<10])
        notes.end = MirrorEnd(
            offset: 12, sourceEndOffset: -1, openTransactions: [.init(producerID: 3, producerEpoch: 4, firstOffset: 11)]
        )
        return notes
    }

    private static var skippingNotes: MirroredPartitionState {
        var notes = fullNotes
        notes.end?.skippedCount = 1 << 35
        return notes
    }

    static let author = SettingAuthor(
        principal: .user("u"), groups: [Principal(type: "Group", name: "t")], hosts: ["::1"], clientID: "c",
        hadCredentials: true)

    static var protectedBroker: MetadataRecord {
        var record = BrokerRegistrationRecord(
            brokerId: 2, brokerEpoch: 7, incarnationId: .zero, endpoints: [], rack: nil, features: [],
            logDirectories: [], isFenced: false)
        record.protections = [.authorizer, .authentication]
        record.hasBucket = true
        return .brokerRegistration(record)
    }

    private static var stoppingBroker: MetadataRecord {
        var record = BrokerRegistrationRecord(
            brokerId: 1, brokerEpoch: 7, incarnationId: .zero, endpoints: [], rack: nil, features: [],
            logDirectories: [], isFenced: false)
        record.isStopping = true
        return .brokerRegistration(record)
    }

    private static func partition(_ change: (inout PartitionState) -> Void) -> MetadataRecord {
        var state = PartitionState(
            replicas: [1, 2, 3], directories: [.zero, .zero, .zero], inSyncReplicas: [], leader: .none)
        change(&state)
        return .partition(PartitionRecord(topicId: UUID(high: 5, low: 6), partition: 0, state: state))
    }

    private func bytes(_ record: MetadataRecord) -> [UInt8] {
        var writer = ByteWriter()
        record.encode(into: &writer)
        return writer.bytes
    }

    private func decode(_ bytes: [UInt8]) throws -> MetadataRecord {
        try bytes.withUnsafeBytes { try MetadataRecord($0) }
    }

    @Test(arguments: samples) func comesBackAsItWas(_ record: MetadataRecord) throws {
        #expect(try decode(bytes(record)) == record)
    }

    @Test func theFirstVersionOfAnOwnerHasNoFlag() throws {
        let rule = MirroredRule.quota(ClientQuotaEntity([.init(kind: .user, name: "u")]), key: "k")
        var image = ClusterImage.empty
        for owner in ["/f", ""] {
            var stored = bytes(.ruleOwner(RuleOwnerRecord(rule: rule, owner: owner)))
            stored[2] = 0
            stored.removeLast()
            let expected = RuleOwnerRecord(rule: rule, owner: owner, isRemoval: owner.isEmpty)
            #expect(try decode(stored) == .ruleOwner(expected))
            image.applyOwner(expected)
            #expect(image.owners(of: rule) == (owner.isEmpty ? [] : [owner]))
        }
    }

    @Test func aRoundAddsFewBytesForEachPartition() {
        let records = RemoteRecord.records(of: MetadataRecordTests.pointerChanges(count: 2_500))
        #expect(records.count == 3)
        #expect(records.flatMap { bytes(.remote($0)) }.count <= 2_500 * 35)
    }

    @Test func theFormatOfLevelOneIsFixed() {
        func text(_ text: String) -> [UInt8] { [UInt8(text.utf8.count + 1)] + Array(text.utf8) }
        #expect(bytes(.formatLevel(.one)) == [0, 5, 0, 0, 1])
        #expect(bytes(.mirror(.schemaOrigins(mirror: "m", "a"))) == [0, 40, 0, 6, 2, 0x6D, 2, 0x61])
        #expect(bytes(.mirror(.ruleOrigins(Self.copiedRule, "a"))).starts(with: [0, 40, 0, 5]))
        #expect(bytes(.account(.secretWithoutUsers(Array(1...32)))).starts(with: [0, 31, 0, 5, 1, 2]))

        let author = SettingAuthorRecord(group: "g", setting: "k", author: Self.author)
        let authorFields: [[UInt8]] = [
            [0, 23, 0], text("g"), text("k"), [1], text("User:u"), [1], text("Group:t"), [1], text("::1"), text("c"),
            [1],
        ]
        #expect(bytes(.settingAuthor(author)) == Array(authorFields.joined()))

        let brokerFields: [[UInt8]] = [
            [0, 2, 2], [0, 0, 0, 2], [0, 0, 0, 0, 0, 0, 0, 7], Array(repeating: 0, count: 22),
            [2], text("martlet.authentication"), text("martlet.authorizer"), [1],
        ]
        #expect(bytes(Self.protectedBroker) == Array(brokerFields.joined()))
    }

    /// The format on disk is for good: these bytes were written by hand from the notation.
    @Test func theFormatIsFixed() {
        let partition = PartitionRecord(
            topicId: UUID(high: 0x0102_0304_0506_0708, low: 0x090A_0B0C_0D0E_0F10), partition: 2,
            state: PartitionState(
                replicas: [1], directories: [.zero], inSyncReplicas: [1], leader: 1, leaderEpoch: 3,
                partitionEpoch: 4))
        var expected: [UInt8] = [0, 11, 0]
        expected += 1...16
        expected += [0, 0, 0, 2, 1, 0, 0, 0, 1, 1]
        expected += Array(repeating: 0, count: 16)
        expected += [1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 3, 0, 0, 0, 4]
        #expect(bytes(.partition(partition)) == expected)
        var moving = partition
        moving.state.eligibleLeaderReplicas = [2]
        moving.state.addingReplicas = [3]
        expected[2] = 1
        expected += [1, 0, 0, 0, 2, 255, 255, 255, 255, 1, 0, 0, 0, 3, 0]
        #expect(bytes(.partition(moving)) == expected)
        let fencing = BrokerFencingRecord(brokerId: 1, brokerEpoch: 2, isFenced: false)
        #expect(bytes(.brokerFencing(fencing)) == [0, 3, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0])
        let stop = BrokerFencingRecord(brokerId: 1, brokerEpoch: 2, isFenced: false, isStopping: true)
        #expect(bytes(.brokerFencing(stop)) == [0, 3, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 1])
        let setting = ConfigurationRecord(resource: .topic("ab"), key: "k", value: nil)
        #expect(bytes(.configuration(setting)) == [0, 20, 0, 2, 3, 0x61, 0x62, 2, 0x6B, 0])
        let quota = ClientQuotaRecord(
            entity: ClientQuotaEntity([.init(kind: .clientId, name: nil), .init(kind: .user, name: "u")]), key: "k",
            value: 1)
        #expect(
            bytes(.clientQuota(quota))
                == [0, 22, 0, 2, 1, 2, 0x75, 2, 0, 2, 0x6B, 1, 0x3F, 0xF0, 0, 0, 0, 0, 0, 0])
        #expect(
            bytes(.featureLevel(FeatureLevelRecord(name: "f", level: -2))) == [0, 1, 0, 2, 0x66, 0xFF, 0xFE])
    }

    @Test(arguments: samples) func aCutRecordIsRefused(_ record: MetadataRecord) {
        let whole = bytes(record)
        for count in stride(from: 0, to: whole.count, by: whole.count > 1000 ? 997 : 1) {
            #expect(throws: MetadataRecordError.self) { try decode(Array(whole[..<count])) }
        }
        #expect(throws: MetadataRecordError.trailingBytes(type: record.type)) { try decode(whole + [0]) }
    }

    @Test func whatALaterVersionWroteIsRefused() {
        #expect(throws: MetadataRecordError.unknownType(999)) { try decode([3, 231, 0]) }
        #expect(throws: MetadataRecordError.unknownVersion(type: 12, version: 1)) { try decode([0, 12, 1]) }
        let nextLevel = UInt8(FormatLevel.newest.rawValue + 1)
        #expect(throws: MetadataRecordError.malformed(type: 5, .unsupportedVersion)) {
            try decode([0, 5, 0, 0, nextLevel])
        }
    }

    @Test func noBytesMakeItTrap() throws {
        var random = TestSettings.generator()
        for sample in MetadataRecordTests.samples where bytes(sample).count < 1000 {
            let whole = bytes(sample)
            for _ in 0..<2_000 {
                var mutated = whole
                for _ in 0...Int.random(in: 0..<3, using: &random) {
                    mutated[Int.random(in: 2..<whole.count, using: &random)] = UInt8.random(in: 0...255, using: &random)
                }
                guard let record = try? decode(mutated) else { continue }
                #expect(try decode(bytes(record)) == record)
            }
        }
    }

    /// A snapshot of such values would not be what it was made of.
    @Test(arguments: [.nan, .infinity, -.infinity] as [Double]) func aQuotaIsAFiniteNumber(_ value: Double) {
        let record = ClientQuotaRecord(
            entity: ClientQuotaEntity([.init(kind: .user, name: "u")]), key: "producer_byte_rate", value: value)
        #expect(throws: MetadataRecordError.malformed(type: 22, .invalidNumber)) {
            try decode(bytes(.clientQuota(record)))
        }
    }

    private static func logouts(count: Int) -> Logouts {
        var logouts = Logouts()
        for time in 0..<Int64(count) {
            logouts.add(ConsoleSession(id: ConsoleSession.ID(begunMs: time, nonce: 7), expiryMs: 9))
        }
        return logouts
    }

    @Test func aSnapshotHasTheAccounts() throws {
        var delta = ClusterDelta(base: .empty)
        for case .account(let record) in Self.samples + [.account(.credentialRemoval(user: "ü", .sha512))] {
            try delta.replay(.account(record), at: .start)
            var restored = ClusterDelta(base: .empty)
            for record in delta.image.snapshotRecords() { try restored.replay(record, at: .start) }
            #expect(restored.image == delta.image && !delta.isEmpty)
        }
    }

    @Test func producerIdsAreNotNegative() {
        let record = ProducerIdsRecord(brokerId: 1, brokerEpoch: 7, nextId: -1)
        #expect(throws: MetadataRecordError.malformed(type: 21, .invalidNumber)) {
            try decode(bytes(.producerIds(record)))
        }
    }

    @Test func aCountIsNotBelieved() {
        // A partition with 2^28 replicas in five bytes.
        let bytes: [UInt8] =
            [0, 11, 0] + Array(repeating: 0, count: 20) + [0x80, 0x80, 0x80, 0x80, 0x01, 1, 2, 3, 4, 5]
        #expect(throws: MetadataRecordError.malformed(type: 11, .invalidLength)) { try decode(bytes) }
    }
}
