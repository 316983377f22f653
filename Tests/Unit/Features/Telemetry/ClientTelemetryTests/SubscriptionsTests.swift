import MartletClocks
import MartletKafkaMessages
import MartletTestSupport
import Testing

@testable import MartletClientTelemetry

@Suite struct SubscriptionsTests {
    private func assignment(_ settings: [String: [String: String]], clientID: String = "shop", now: WallTime = 0)
        -> Assignment
    {
        Subscriptions(settings).assignment(for: makeClient(clientID), idleIntervalMs: 30_000, now: now)
    }

    @Test func aClientWithoutMetricsAsksAgainSoon() {
        #expect(assignment([:]) == Assignment(prefixes: [], intervalMs: 30_000))
        #expect(assignment(["a": ["interval.ms": "60000"]]) == Assignment(prefixes: [], intervalMs: 30_000))
    }

    @Test func subscriptionsAreCombined() {
        let slow = ["metrics": "b,a", "interval.ms": "600000"]
        #expect(assignment(["slow": slow]) == Assignment(prefixes: ["a", "b"], intervalMs: 600_000))
        let both = assignment(["slow": slow, "default": ["metrics": "c,a"]])
        #expect(both == Assignment(prefixes: ["a", "b", "c"], intervalMs: 300_000))
        #expect(both.id != assignment(["slow": slow]).id)
    }

    /// franz-go takes "*" for a prefix, and all libraries do so in a longer list.
    @Test func allMetricsAreOneEmptyPrefix() {
        #expect(assignment(["a": ["metrics": "*"], "b": ["metrics": "b"]]).prefixes == [""])
    }

    @Test(arguments: [
        ("client_id=sh.*", true), ("client_id=sh", false), ("client_id=x,client_id=shop", true),
        ("client_software_name=kgo, client_software_version=1\\.21.*", true),
        ("client_source_address=10.0.0.7,client_source_port=4000", true),
        ("client_id=shop,client_source_port=1", false), ("client_instance_id=AAAAAAAAAAEAAAAAAAAAAQ", true),
    ])
    func allPatternsHaveToMatchWholly(_ match: String, _ isMatch: Bool) {
        #expect(assignment(["a": ["metrics": "a", "match": match]]).prefixes.isEmpty != isMatch)
    }

    @Test func aPatternThatRE2LacksMatchesNobody() {
        let settings = ["a": ["metrics": "a", "match": "client_id=(?!x).*"]]
        #expect(assignment(settings).prefixes.isEmpty)
        #expect(Subscriptions(settings).problems["a"] != nil)
    }

    @Test(arguments: ["shop", "", ".*", " a,b=c([\\ ", "가게\n"])
    func aWatchAppliesToItsClientUntilItEnds(_ clientID: String) {
        let change = ClientWatch.creation(clientID: clientID, endMs: 1_000)
        let values = Dictionary(uniqueKeysWithValues: change.configs.map { ($0.name, $0.value ?? "") })
        let settings = [change.resourceName: values]
        #expect(!assignment(settings, clientID: clientID, now: 999).prefixes.isEmpty)
        #expect(assignment(settings, clientID: clientID, now: 1_000).prefixes.isEmpty)
        #expect(assignment(settings, clientID: clientID + "x").prefixes.isEmpty)
        #expect(Subscriptions(settings).watches == [ClientWatch(clientID: clientID, endMs: 1_000)])
    }
}
