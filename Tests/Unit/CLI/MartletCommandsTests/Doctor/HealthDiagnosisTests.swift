import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import Testing

@testable import MartletAdminCore
@testable import MartletKafkaClientCore
@testable import MartletServerAdmin

/// The findings of `martlet doctor` about brokers that are sick although they run.
struct HealthDiagnosisTests {
    private func cluster(size: Int32 = 3) -> ClusterFacts {
        var facts = ClusterFacts(bootstrap: [BrokerAddress(host: "10.0.0.1", port: 9_092)])
        facts.nodes = (1...size).map { id in
            var node = ClusterFacts.Node(id: id, endpoint: BrokerAddress(host: "10.0.0.\(id)", port: 9_092))
            node.health = .init(nodeId: id, directories: [.init(path: "/fast", syncTimeMs: 2), .init(path: "/data")])
            return node
        }
        return facts
    }

    /// The metadata of brokers 1 to 3 with one topic. The first in-sync replica of a partition leads it.
    private func metadata(_ partitions: [(replicas: [Int32], inSync: [Int32])]) -> ClusterMetadata {
        let rows = partitions.enumerated().map { index, partition in
            MetadataResponse.MetadataResponsePartition(
                partitionIndex: Int32(index), leaderId: partition.inSync[0], replicaNodes: partition.replicas,
                isrNodes: partition.inSync)
        }
        var response = MetadataResponse()
        response.brokers = (Int32(1)...3).map { .init(nodeId: $0, host: "10.0.0.\($0)", port: 9_092) }
        response.topics = [.init(name: "t", partitions: rows)]
        var metadata = ClusterMetadata()
        metadata.update(with: response)
        return metadata
    }

    /// Broker 3, demoted by an operator if there is no symptom.
    private func demoted(for symptom: Symptom?, in metadata: ClusterMetadata = ClusterMetadata())
        -> ClusterFacts.DemotedBroker
    {
        let message = DescribeClusterResponse.BrokerDemotion(
            timestamp: 86_400_000, symptom: symptom?.rawValue ?? 0, measurementMs: 203, witnesses: [1, 2],
            waitMs: 30_000)
        return .init(id: 3, demotion: BrokerDemotion(message), roles: RemainingRoles(of: 3, in: metadata))
    }

    private func accuse(_ broker: Int32, of symptom: Symptom, by witnesses: [Int], in facts: inout ClusterFacts) {
        for witness in witnesses {
            let accusation = DescribeQuorumResponse.Accusation(
                brokerId: broker, symptom: symptom.rawValue, measurementMs: 900)
            facts.nodes[witness - 1].health?.accusations.append(accusation)
        }
    }

    private func findings(_ facts: ClusterFacts) -> [Finding] {
        var diagnosis = Diagnosis()
        diagnosis.examine(facts)
        return diagnosis.findings
    }

    @Test(arguments: Symptom.allCases) func commandsAndBrokersUseTheSameWords(symptom: Symptom) {
        let described = BrokerSymptom(BrokerSymptom.Kind(rawValue: symptom.rawValue), milliseconds: 203)
        #expect(described.name == symptom.name)
        #expect(described.description == symptom.description(measuring: .milliseconds(203)))
    }

    @Test func aDemotionComesFirstWithAllThatIsKnown() throws {
        var facts = cluster()
        let metadata = metadata([([1, 2, 3], [1, 2]), ([3], [3]), ([3, 1], [1, 3])])
        facts.demoted = [demoted(for: .slowDisk, in: metadata)]
        facts.nodes[2].health?.directories[1].syncTimeMs = 210
        facts.nodes[0].etcdProblems = [.nearlyFull]
        #expect(findings(facts).map(\.code) == ["broker.demoted", "etcd.space"])
        let finding = try #require(findings(facts).first)
        #expect(finding.severity == .error)
        #expect(finding.what.hasPrefix("broker 3 is demoted for syncs that take 203 ms, since 1970-01-02T00:00:00"))
        let parts = [
            "seen by brokers 1, 2.", "/data of broker 3 has syncs that take 210 ms.", "replicas of 1 partition.",
            "still leads t-1,", "wait for it in t-2,",
        ]
        for part in parts { #expect(finding.why.contains(part)) }
        #expect(!finding.why.contains("/fast"))
        #expect(finding.fix.contains("iostat") && finding.fix.contains("after 30.0 s without symptoms"))
    }

    @Test func aDemotionByHandIsAWarningWithItsEnd() {
        var facts = cluster()
        facts.demoted = [demoted(for: nil)]
        #expect(findings(facts).map(\.severity) == [.warning])
        #expect(findings(facts).first?.fix.hasSuffix("martlet cluster demote 3 --undo") == true)
    }

    @Test(arguments: [true, false]) func aBrokerThatIsCutOffPutsNoBlameOnTheOthers(isDemoted: Bool) {
        var facts = cluster()
        if isDemoted {
            facts.demoted = [demoted(for: .unresponsive)]
        } else {
            accuse(3, of: .unresponsive, by: [1, 2], in: &facts)
        }
        accuse(1, of: .unresponsive, by: [3], in: &facts)
        accuse(2, of: .unresponsive, by: [3], in: &facts)
        #expect(findings(facts).map(\.code) == [isDemoted ? "broker.demoted" : "broker.sick"])
        #expect(findings(facts).first?.why.contains("It gets no response from brokers 1, 2.") == true)
    }

    @Test func aSilentBrokerThatIsSickHasNoWrongAddress() {
        var facts = cluster()
        accuse(3, of: .unresponsive, by: [1, 2], in: &facts)
        facts.nodes[2].failure = ClientError(.timedOut, "no response")
        #expect(findings(facts).map(\.code) == ["broker.sick", "broker.unchecked"])
    }

    @Test func aSymptomWithoutADemotionComesWithTheReason() {
        func reason(size: Int32 = 3, witnesses: [Int], _ change: (inout ClusterFacts) -> Void = { _ in }) -> String {
            var facts = cluster(size: size)
            accuse(1, of: .stalledShard, by: witnesses, in: &facts)
            change(&facts)
            let finding = findings(facts).first { $0.code == "broker.sick" }
            #expect(finding?.what.hasPrefix("broker 1 is not demoted despite a shard that is blocked for 900") == true)
            return finding?.why ?? ""
        }
        let format = ClusterFeature(name: FormatLevel.feature.name, level: 2, supported: 0...3)
        let other = demoted(for: .slowDisk)
        let off = ["martlet.demotion.enable": "false"]
        #expect(reason(witnesses: [2]).contains("More than half"))
        #expect(reason(size: 2, witnesses: [2]).contains("Two brokers"))
        #expect(reason(witnesses: [2, 3]) { $0.nodes[1].settings = off }.contains("martlet.demotion.enable is false"))
        #expect(reason(witnesses: [2, 3]) { $0.demoted = [other] }.contains("Broker 3 is demoted already"))
        #expect(reason(witnesses: [2, 3]) { $0.nodes[1].features = [format] }.contains("format level 3"))
        #expect(reason(witnesses: [2, 3]).contains("not stored yet"))
    }

    @Test func disksThatAreAllSlowAreOneFinding() {
        var facts = cluster()
        #expect(findings(facts).isEmpty)
        for index in facts.nodes.indices { facts.nodes[index].health?.directories[1].syncTimeMs = 150 }
        #expect(findings(facts).map(\.code) == ["disks.slow"])
        let start = "the disks of all brokers are slow: /data of broker 1 has syncs that take 150 ms, "
        #expect(findings(facts).first?.what.hasPrefix(start) == true)
    }

    @Test func onlyReplicasThatNoDemotionExplainsAreBehind() throws {
        var facts = cluster()
        let metadata = metadata([([1, 2, 3], [1, 2]), ([1, 2, 3], [1, 3])])
        facts.partitions = ClusterFacts.Partitions(metadata, minimums: [:], moving: [:], demoted: [3])
        let finding = try #require(findings(facts).first)
        #expect(finding.what == "partitions with replicas that are not in sync: t-1")
        #expect(finding.fix.hasPrefix("all brokers run"))

        let withDeadBroker = self.metadata([([1, 2, 4], [1, 2])])
        facts.partitions = ClusterFacts.Partitions(withDeadBroker, minimums: [:], moving: [:], demoted: [])
        #expect(findings(facts).first?.fix.hasPrefix("start the missing brokers") == true)
    }
}
