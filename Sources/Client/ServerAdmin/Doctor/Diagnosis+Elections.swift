import MartletKafkaMessages
import MartletPlainText

/// Checks of the elections that compare logs.
extension Diagnosis {
    mutating func examineElections(_ doubts: [DescribeElectionsResponse.ElectionDoubt]) {
        let waiting = doubts.filter { !$0.hasLeader }.map(\.text).sorted()
        if !waiting.isEmpty {
            find(
                .warning, "elections.waiting", "elections wait for the logs of absent replicas: \(named(waiting))",
                why:
                    "No in-sync replica has kept running, and a restarted one cannot tell whether its disk was set back.",
                fix: "start these brokers; otherwise the best running replica leads after martlet.election.wait.ms")
        }
        let elected = doubts.filter(\.hasLeader).map(\.text).sorted()
        if !elected.isEmpty {
            find(
                .warning, "elections.doubt",
                "leaders were elected without the logs of some replicas: \(named(elected))",
                why: "These replicas may have acknowledged records that the leaders lack.",
                fix: "start these brokers with their disks: they keep such records in files named .cut")
        }
    }
}

extension DescribeElectionsResponse.ElectionDoubt {
    fileprivate var text: String {
        "\(topic.printable)-\(partitionIndex) (broker \(brokers.map { "\($0)" }.joined(separator: " and ")))"
    }
}
