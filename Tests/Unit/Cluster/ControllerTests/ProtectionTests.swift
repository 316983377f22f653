import MartletBytes
import MartletConfiguration
import MartletMetadata
import Testing

@testable import MartletController

/// A broker does not start without the protections that the registrations have.
@Suite struct ProtectionTests {
    private let authorizer = [("authorizer.class.name", BrokerKeys.standardAuthorizer)]
    private let logins = [("listeners", "SSL://:1"), ("ssl.client.auth", "required")]

    private func refusal(_ cluster: TestCluster, _ settings: [(String, String)], isAlone: Bool = false) throws
        -> String?
    {
        Controller(configuration: try TestCluster.configuration(settings), image: cluster.image)
            .refusalOfOpenStart(isAlone: isAlone)
    }

    @Test func anOpenBrokerJoinsNoSecuredCluster() throws {
        var cluster = try TestCluster.shared(brokers: 2, settings: authorizer + logins)
        try cluster.fence([1, 2])
        #expect(try refusal(cluster, [])?.hasPrefix("this cluster is secured at broker 2") == true)
        #expect(try refusal(cluster, logins) != nil)
        #expect(try refusal(cluster, authorizer) == nil)
        #expect(try refusal(cluster, [("martlet.security.accept.open", "true")]) == nil)
        #expect(try refusal(TestCluster.shared(brokers: 2), []) == nil)
    }

    @Test func observedRulesNeedNoAuthorizerButLoginsStay() throws {
        let observe = ConfigurationRecord(resource: .allBrokers, key: BrokerKeys.authorizerMode, value: "observe")
        var turning = try TestCluster.shared(brokers: 1, settings: authorizer)
        try turning.take([.configuration(observe)])
        #expect(try refusal(turning, []) == nil)
        var closed = try TestCluster.shared(brokers: 1, settings: authorizer + logins)
        try closed.take([.configuration(observe)])
        #expect(try refusal(closed, []) != nil && refusal(closed, authorizer) != nil)
    }

    @Test func onlyTheLastRunOfABrokerThatIsAloneCounts() throws {
        var cluster = try TestCluster(settings: logins)
        #expect(try refusal(cluster, [], isAlone: true)?.contains("the listener PLAINTEXT needs no login") == true)
        cluster.controller = Controller(configuration: try TestCluster.configuration([]), image: cluster.image)
        try cluster.register(2)
        #expect(try refusal(cluster, [], isAlone: true) == nil)
    }
}
