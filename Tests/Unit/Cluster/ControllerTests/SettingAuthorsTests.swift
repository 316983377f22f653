import MartletAuthorization
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

@Suite struct SettingAuthorsTests {
    private let group = ConfigurationResource(kind: .group, name: "workers")
    private let topic = "errors.deadletterqueue.topic.name"
    private let delay = "martlet.share.delay.ms"
    private var cluster: TestCluster

    init() throws { cluster = try TestCluster.shared(brokers: 2) }

    private var authors: SettingAuthors { SettingAuthors(ofGroup: group.name, in: cluster.image) }

    private var settingsByUser: [String: [String]] {
        Dictionary(uniqueKeysWithValues: authors.known.map { ($0.user.principal.name.text, $0.settings) })
    }

    private func user(_ name: String) -> ActingUser {
        let team = Principal(type: "Group", name: "a \"team\"")
        let requester = Requester(.user(name), groups: [team], hosts: ["::1", "0:0:0:0:0:0:0:1"])
        return ActingUser(requester, clientID: "tool", accounts: cluster.image.accounts)
    }

    private mutating func set(_ key: String, to value: String?, as name: String, expecting error: ErrorCode = .none)
        throws
    {
        let change = IncrementalAlterConfigsRequest.AlterableConfig(
            name: key, configOperation: value == nil ? 1 : 0, value: value)
        let row = IncrementalAlterConfigsRequest.AlterConfigsResource(
            resourceType: group.kind.rawValue, resourceName: group.name.text, configs: [change])
        let request = IncrementalAlterConfigsRequest(resources: [row])
        let result = cluster.controller.incrementalAlterConfigs(request, from: user(name)) { _ in }
        #expect(result.reply.responses.map(\.errorCode) == [error])
        try cluster.take(result.records)
    }

    private mutating func replace(by values: [String: String], as name: String, expecting error: ErrorCode = .none)
        throws
    {
        let configs = values.map { AlterConfigsRequest.AlterableConfig(name: $0.key, value: $0.value) }
        let row = AlterConfigsRequest.AlterConfigsResource(
            resourceType: group.kind.rawValue, resourceName: group.name.text, configs: configs)
        let result = cluster.controller.alterConfigs(AlterConfigsRequest(resources: [row]), from: user(name))
        #expect(result.reply.responses.map(\.errorCode) == [error])
        try cluster.take(result.records)
    }

    @Test mutating func eachSettingHasTheUserWhoLastSetOrRemovedIt() throws {
        try set(topic, to: "dlq.jobs", as: "admin")
        try set(delay, to: "5", as: "eve")
        try set("martlet.share.retry.backoff.ms", to: "5", as: "bob")
        #expect(authors.known.map(\.user) == [user("admin"), user("eve")])
        try set(delay, to: nil, as: "eve")
        #expect(settingsByUser == ["admin": [topic], "eve": [delay]])
        try set(topic, to: "dlq.jobs", as: "bob")
        try set(delay, to: nil, as: "bob")
        #expect(settingsByUser == ["bob": [topic, delay]])
    }

    @Test mutating func replacingAllSettingsTakesOverOnlyThoseThatChange() throws {
        try replace(by: [topic: "dlq.jobs", delay: "5"], as: "eve")
        try replace(by: [topic: "dlq.jobs", delay: "6"], as: "admin")
        #expect(settingsByUser == ["eve": [topic], "admin": [delay]])
        try replace(by: [:], as: "eve")
        #expect(cluster.image.configuration(of: group).isEmpty)
        #expect(cluster.image.authors(ofGroup: group.name).isEmpty)
    }

    /// The key is the one under which format level 0 has the author.
    @Test mutating func noRequestChangesAnAuthor() throws {
        try set(topic, to: "dlq.jobs", as: "eve")
        let key = "martlet.author.of.\(topic)"
        let forged = #"{"principals":["User:admin"],"hosts":[],"clientId":"","hadCredentials":false}"#
        try set(key, to: forged, as: "eve", expecting: .invalidConfig)
        try set(key, to: nil, as: "eve")
        try replace(by: [topic: "dlq.jobs", key: forged], as: "eve", expecting: .invalidConfig)
        #expect(authors.known.map(\.user) == [user("eve")])
    }

    @Test mutating func aClusterWithoutSecurityStoresNoAuthor() throws {
        try set(topic, to: "dlq.jobs", as: "ANONYMOUS")
        #expect(authors.settingsWithoutAuthor == [topic])
    }

    @Test mutating func aRefusedChangeKeepsTheAuthor() throws {
        try set(topic, to: "dlq.jobs", as: "eve")
        try set(topic, to: "_invalid", as: "admin", expecting: .invalidConfig)
        try set(topic, to: "dlq.jobs", as: String(repeating: "x", count: 40_000), expecting: .invalidConfig)
        #expect(settingsByUser == ["eve": [topic]])
    }

    @Test mutating func anAuthorCannotEraseItselfAtFormatLevelZero() throws {
        try set(topic, to: "dlq.jobs", as: "eve")
        try cluster.resetFormatLevel()
        try set(topic, to: "dlq.jobs", as: "eve")
        #expect(settingsByUser == ["eve": [topic]])
    }

    @Test mutating func noAuthorIsStoredAtFormatLevelZero() throws {
        try cluster.resetFormatLevel()
        try set(topic, to: "dlq.other", as: "eve")
        #expect(cluster.image.configuration(of: group) == [topic: "dlq.other"])
        #expect(cluster.image.authors(ofGroup: group.name).isEmpty)
    }
}
