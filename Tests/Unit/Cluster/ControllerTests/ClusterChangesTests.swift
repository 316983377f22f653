import MartletBytes
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

@Suite struct UpdateFeaturesTests {
    private func update(
        _ cluster: inout TestCluster, _ updates: [(String, Int16, Int8)], version: Int16 = 2, validateOnly: Bool = false
    ) throws -> UpdateFeaturesResponse {
        var request = UpdateFeaturesRequest()
        request.validateOnly = validateOnly
        request.featureUpdates = updates.map { name, level, type in
            var update = UpdateFeaturesRequest.FeatureUpdateKey()
            update.feature = name
            update.maxVersionLevel = level
            update.upgradeType = type
            return update
        }
        let result = cluster.controller.updateFeatures(request, version: version)
        try cluster.take(result.records)
        return result.reply
    }

    @Test(
        arguments: [
            ("no.such.feature", 1, 1), ("metadata.version", 9999, 1), ("metadata.version", 0, 3),
            ("metadata.version", 29, 1),
            ("metadata.version", 29, 3), ("metadata.version", -1, 1), ("metadata.version", 30, 9),
            ("kraft.version", 0, 2), ("martlet.format.version", 0, 2), ("martlet.format.version", 0, 3),
            ("martlet.format.version", 99, 1),
            ("eligible.leader.replicas.version", 0, 1), ("group.version", 0, 1),
        ] as [(String, Int16, Int8)])
    func isRefused(_ name: String, _ level: Int16, _ type: Int8) throws {
        var cluster = try TestCluster()
        let before = cluster.controller.image
        let reply = try update(&cluster, [("metadata.version", 30, 1), (name, level, type)])
        #expect(reply.errorCode == .invalidUpdateVersion)
        #expect(reply.errorMessage?.contains("for feature \(name).") == true)
        #expect(cluster.controller.image == before)
    }

    @Test func aLevelGoesDownAndUpAgain() throws {
        var cluster = try TestCluster()
        #expect(try update(&cluster, [("metadata.version", 29, 2)], validateOnly: true).errorCode == .none)
        #expect(cluster.controller.image.features["metadata.version"] == 30)
        #expect(try update(&cluster, [("metadata.version", 29, 2)]).errorCode == .none)
        #expect(cluster.controller.image.features["metadata.version"] == 29)
        let reply = try update(&cluster, [("metadata.version", 30, 1)], version: 1)
        #expect(reply.results.map(\.feature) == ["metadata.version"])
        #expect(cluster.controller.image.features["metadata.version"] == 30)
    }

    @Test func anUpgradeWaitsForTheLastBrokerOfAnEarlierVersion() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        try cluster.resetFormatLevel()
        let earlier = FinalizedFeatures.initial.map { SupportedFeature(name: $0.name, minimum: 0, maximum: $0.level) }
        _ = try cluster.start(3) { $0.features = earlier }.get()
        let upgrade: [(String, Int16, Int8)] = [("metadata.version", 33, 1), ("share.version", 2, 1)]
        #expect(try update(&cluster, upgrade).errorMessage?.hasSuffix("Broker 3 only supports versions 0-30") == true)

        _ = try cluster.start(3).get()
        #expect(try update(&cluster, upgrade).errorCode == .none)
        #expect(cluster.controller.image.features["share.version"] == 2)
        let late = try cluster.start(4) { $0.features = earlier }
        #expect(throws: ControllerError.self) { try late.get() }
    }

    @Test func theFormatLevelWaitsForAStoppedBrokerAndThenKeepsEarlierOnesOut() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        try cluster.resetFormatLevel()
        #expect(cluster.controller.bootstrap(isShared: true).records.isEmpty)
        let earlier = FinalizedFeatures.supported.filter { $0 != FormatLevel.feature }
        _ = try cluster.start(3) { $0.features = earlier }.get()
        #expect(cluster.image.brokers[3]?.isFenced == true)
        let upgrade: [(String, Int16, Int8)] = [(FormatLevel.feature.name, 1, 1)]
        #expect(
            try update(&cluster, upgrade).errorMessage?.hasSuffix("Broker 3 does not support this feature.") == true)

        _ = try cluster.start(3).get()
        #expect(cluster.image.formatLevel == .zero)
        #expect(try update(&cluster, upgrade).errorCode == .none)
        #expect(cluster.image.formatLevel == .one)
        let late = try cluster.start(3) { $0.features = earlier }
        #expect(throws: ControllerError.self) { try late.get() }
    }

    @Test func eligibleLeaderReplicasMakeMinInSyncReplicasOneForAll() throws {
        var cluster = try TestCluster(settings: [("min.insync.replicas", "3")])
        let feature = "eligible.leader.replicas.version"
        #expect(try update(&cluster, [(feature, 0, 2)]).errorCode == .none)
        let key = "min.insync.replicas"
        try cluster.take([
            .configuration(ConfigurationRecord(resource: .allBrokers, key: key, value: nil)),
            .configuration(ConfigurationRecord(resource: .broker(1), key: key, value: "2")),
        ])
        #expect(try update(&cluster, [(feature, 1, 1)]).errorCode == .none)
        #expect(cluster.controller.image.configuration(of: .allBrokers) == [key: "2"])
        #expect(cluster.controller.image.configuration(of: .broker(1)).isEmpty)
    }
}

@Suite struct UnregisterBrokerTests {
    @Test func aBrokerThatIsGoneIsForgotten() throws {
        var cluster = try TestCluster(brokers: 2)
        #expect(try cluster.unregister(98765) == .brokerIdNotRegistered)
        #expect(try cluster.unregister(2) == .none)
        #expect(cluster.controller.image.brokers.keys.sorted() == [1])
        // The running broker cannot be unregistered.
        #expect(try cluster.unregister(1) == .invalidRequest)
        #expect(cluster.controller.image.brokers.keys.sorted() == [1])
    }
}

@Suite struct ClientQuotasTests {
    typealias Part = (type: String, name: String?)

    private func alter(
        _ cluster: inout TestCluster, _ entity: [Part], _ operations: [(String, Double, Bool)],
        validateOnly: Bool = false
    ) throws -> ErrorCode {
        var entry = AlterClientQuotasRequest.EntryData()
        entry.entity = entity.map { type, name in
            var part = AlterClientQuotasRequest.EntityData()
            part.entityType = type
            part.entityName = name
            return part
        }
        entry.ops = operations.map { key, value, remove in
            var operation = AlterClientQuotasRequest.OpData()
            operation.key = key
            operation.value = value
            operation.remove = remove
            return operation
        }
        var request = AlterClientQuotasRequest()
        request.entries = [entry]
        request.validateOnly = validateOnly
        let result = cluster.controller.alterClientQuotas(request)
        try cluster.take(result.records)
        return try #require(result.reply.entries.first).errorCode
    }

    private func described(
        _ cluster: TestCluster, _ components: [(String, Int8, String?)], strict: Bool = false
    ) throws -> Set<[String: Double]> {
        var request = DescribeClientQuotasRequest()
        request.strict = strict
        request.components = components.map { type, match, name in
            var component = DescribeClientQuotasRequest.ComponentData()
            component.entityType = type
            component.matchType = match
            component.match = name
            return component
        }
        let filter = try ClientQuotaFilter(request)
        return Set(cluster.controller.image.allClientQuotas.filter { filter.matches($0.entity) }.map(\.values))
    }

    @Test func aQuotaOrAnEntityThatIsNamedTwiceIsRefused() throws {
        var cluster = try TestCluster()
        let twice = [("producer_byte_rate", 5.0, false), ("producer_byte_rate", 6, false)]
        #expect(try alter(&cluster, [("client-id", "c")], twice) == ErrorCode.invalidRequest)
        var entry = AlterClientQuotasRequest.EntryData()
        (entry.entity, entry.ops) = ([.init()], [.init()])
        (entry.entity[0].entityType, entry.entity[0].entityName) = ("client-id", "c")
        (entry.ops[0].key, entry.ops[0].value) = ("producer_byte_rate", 5)
        var request = AlterClientQuotasRequest()
        request.entries = [entry, entry]
        let result = cluster.controller.alterClientQuotas(request)
        #expect(result.records.isEmpty && result.reply.entries.map(\.errorCode) == [ErrorCode.invalidRequest])
    }

    @Test func quotasAreSetFoundAndRemoved() throws {
        var cluster = try TestCluster()
        let client: [Part] = [("client-id", "c")]
        #expect(try alter(&cluster, client, [("producer_byte_rate", 5, false)], validateOnly: true) == .none)
        #expect(try described(cluster, []).isEmpty)
        #expect(
            try alter(&cluster, client, [("producer_byte_rate", 5, false), ("request_percentage", 0.5, false)]) == .none
        )
        #expect(try alter(&cluster, [("client-id", nil), ("user", "u")], [("consumer_byte_rate", 6, false)]) == .none)
        #expect(try alter(&cluster, [("ip", "10.1.2.3")], [("connection_creation_rate", 7, false)]) == .none)
        let (one, both, address) = (
            ["producer_byte_rate": 5, "request_percentage": 0.5], ["consumer_byte_rate": 6.0],
            ["connection_creation_rate": 7.0]
        )
        #expect(try described(cluster, []) == [one, both, address])
        #expect(try described(cluster, [("client-id", 0, "c")]) == [one])
        #expect(try described(cluster, [("client-id", 1, nil)]) == [both])
        #expect(try described(cluster, [("client-id", 2, nil)]) == [one, both])
        #expect(try described(cluster, [("client-id", 2, nil)], strict: true) == [one])
        #expect(try described(cluster, [("ip", 2, nil)]) == [address])
        #expect(
            try alter(&cluster, client, [("producer_byte_rate", 0, true), ("request_percentage", 0, true)]) == .none)
        #expect(try described(cluster, [("client-id", 0, "c")]).isEmpty)
    }

    @Test(
        arguments: [
            ([("client-id", "c")], "no_such_rate", 1), ([("client-id", "c")], "producer_byte_rate", -1),
            ([("client-id", "c")], "producer_byte_rate", 1.5), ([("client-id", "c")], "producer_byte_rate", .nan),
            ([("client-id", "c")], "producer_byte_rate", .infinity), ([("planet", "x")], "producer_byte_rate", 1),
            ([("ip", "not.an.ip.at.all.")], "connection_creation_rate", 1),
            ([("ip", "10.1.2.3")], "producer_byte_rate", 1),
            ([], "producer_byte_rate", 1), ([("user", "u"), ("user", "v")], "producer_byte_rate", 1),
            ([("user", "u"), ("ip", "10.1.2.3")], "producer_byte_rate", 1), ([("user", "")], "producer_byte_rate", 1),
        ] as [([(String, String?)], String, Double)])
    func isRefused(_ entity: [(String, String?)], _ key: String, _ value: Double) throws {
        var cluster = try TestCluster()
        #expect(try alter(&cluster, entity.map { ($0.0, $0.1) }, [(key, value, false)]) == .invalidRequest)
        #expect(try described(cluster, []).isEmpty)
    }

    @Test(
        arguments: [
            ([("planet", 0, "x")], .unsupportedVersion), ([("client-id", 7, "x")], .invalidRequest),
            ([("client-id", 0, nil)], .invalidRequest),
            ([("client-id", 1, "x")], .invalidRequest), ([("client-id", 2, "x")], .invalidRequest),
            ([("client-id", 0, "a"), ("client-id", 0, "b")], .invalidRequest),
            ([("", 0, "a")], .invalidRequest), ([("ip", 2, nil), ("user", 2, nil)], .invalidRequest),
        ] as [([(String, Int8, String?)], ErrorCode)])
    func isNoFilter(_ components: [(String, Int8, String?)], _ code: ErrorCode) throws {
        let cluster = try TestCluster()
        #expect {
            try described(cluster, components)
        } throws: { error in
            (error as? ControllerError)?.code == code
        }
    }
}
