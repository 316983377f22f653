import MartletAdminCore
import MartletKafkaMessages
import MartletMetadata
import MartletPlainText

/// Checks for brokers that are sick although they run: demotions, symptoms without a demotion, and slow disks.
extension Diagnosis {
    mutating func examineHealth(of cluster: ClusterFacts) {
        for demoted in cluster.demoted { examine(demoted, in: cluster) }
        let others = cluster.runningNodes.filter { node in !cluster.demoted.contains { $0.id == node.id } }
        let accused = others.filter { !cluster.testimonies(against: $0.id).isEmpty }
        for node in accused where !cluster.isStranded(node) { examineAccused(node.id, in: cluster) }
        examineSlowDisks(of: others.filter { !cluster.isSick($0.id) }, in: cluster)
    }

    private mutating func examine(_ demoted: ClusterFacts.DemotedBroker, in cluster: ClusterFacts) {
        let demotion = demoted.demotion
        let what = "broker \(demoted.id) is demoted \(demotion.reason), since \(Instant.text(demotion.timestamp))"
        let details = cluster.presentSymptoms(of: demoted.id) + demoted.roles.sentences
        guard let symptom = demotion.symptom else {
            return find(
                .warning, "broker.demoted", what, why: details.joined(separator: " "),
                fix: "when it may work again: martlet cluster demote \(demoted.id) --undo")
        }
        let witnessed = "This was seen by \(brokerList(demotion.witnesses))."
        find(
            .error, "broker.demoted", what, why: ([witnessed] + details).joined(separator: " "),
            fix: """
                \(symptom.advice). The demotion ends by itself after \(Waiting.text(demotion.waitMs)) without symptoms; \
                restart no other broker until then
                """)
    }

    private mutating func examineAccused(_ id: Int32, in cluster: ClusterFacts) {
        let testimonies = cluster.testimonies(against: id)
        guard let worst = testimonies.worstSymptom else { return }
        let witnesses = testimonies.map(\.witness)
        let obstacle = cluster.obstacleToDemotion(witnessCount: witnesses.count)
        let sentences = ["Its clients and all writes with acks=all may wait for it.", obstacle.reason]
        find(
            .warning, "broker.sick", "broker \(id) is not demoted despite \(worst), seen by \(brokerList(witnesses))",
            why: (sentences + cluster.ownReport(of: id)).joined(separator: " "),
            fix: "\(worst.advice). \(obstacle.remedy ?? "To set it aside meanwhile: martlet cluster demote \(id)")")
    }

    /// - Parameter nodes: the brokers that are neither demoted nor accused.
    private mutating func examineSlowDisks(of nodes: [ClusterFacts.Node], in cluster: ClusterFacts) {
        let slow = nodes.filter { !$0.slowDirectories.isEmpty }
        guard !slow.isEmpty else { return }
        let whose = slow.count == cluster.runningNodes.count ? "all brokers" : brokerList(slow.map(\.id))
        find(
            .warning, "disks.slow", "the disks of \(whose) are slow: \(named(slow.flatMap(\.slowDirectories)))",
            why: "Writes wait for them. A broker is demoted only if it is five times slower than most of the others.",
            fix: "look for a common cause, such as shared storage or too much load: iostat -x 1")
    }
}

/// For example "broker 1" or "brokers 1, 2".
func brokerList(_ ids: [Int32]) -> String { "\(ids.count == 1 ? "broker" : "brokers") \(named(ids.map { "\($0)" }))" }

/// A symptom that one broker sees in another at present.
private struct Testimony {
    let witness: Int32
    let accused: Int32
    let symptom: BrokerSymptom
}

extension [Testimony] {
    fileprivate var worstSymptom: BrokerSymptom? { map(\.symptom).max { $0.milliseconds < $1.milliseconds } }
}

extension ClusterFacts {
    /// Whether the cluster has demoted the broker by itself, or others see a symptom in it.
    func isSick(_ id: Int32) -> Bool { isDemotedAutomatically(id) || !testimonies(against: id).isEmpty }

    private var allTestimonies: [Testimony] {
        runningNodes.flatMap { node -> [Testimony] in
            (node.health?.accusations ?? []).map { accusation in
                let kind = BrokerSymptom.Kind(rawValue: accusation.symptom)
                let symptom = BrokerSymptom(kind, milliseconds: accusation.measurementMs)
                return Testimony(witness: node.id, accused: accusation.brokerId, symptom: symptom)
            }
        }
    }

    /// A broker that is cut off finds all others unresponsive. So that symptom does not count if its witness is demoted, or is
    /// accused by more brokers than this one.
    fileprivate func testimonies(against id: Int32) -> [Testimony] {
        let byAccused = Dictionary(grouping: allTestimonies, by: \.accused)
        let against = byAccused[id] ?? []
        return against.filter { testimony in
            guard testimony.symptom.kind == .unresponsive else { return true }
            let accusersOfWitness = byAccused[testimony.witness]?.count ?? 0
            return !isDemotedAutomatically(testimony.witness) && accusersOfWitness <= against.count
        }
    }

    /// Sentences about what the other brokers see in a demoted one now, and what it says of itself.
    fileprivate func presentSymptoms(of id: Int32) -> [String] {
        let testimonies = testimonies(against: id)
        guard let worst = testimonies.worstSymptom else { return ownReport(of: id) }
        return ["It still shows \(worst) to \(brokerList(testimonies.map(\.witness)))."] + ownReport(of: id)
    }

    /// Sentences about the log directories that a broker finds slow, and the brokers that it cannot reach.
    fileprivate func ownReport(of id: Int32) -> [String] {
        var sentences = (nodes.first { $0.id == id }?.slowDirectories ?? []).map { "\($0)." }
        let unreached = allTestimonies.filter { $0.witness == id && $0.symptom.kind == .unresponsive }
        if !unreached.isEmpty { sentences.append("It gets no response from \(brokerList(unreached.map(\.accused))).") }
        return sentences
    }

    /// Why a broker with a symptom is not demoted. The remedy is nil if a demotion by hand is the best one.
    fileprivate func obstacleToDemotion(witnessCount: Int) -> (reason: String, remedy: String?) {
        let name = FormatLevel.feature.name
        let levels = nodes.flatMap(\.features).filter { $0.name == name }.map { $0.level ?? 0 }
        if levels.contains(where: { FormatLevel(rawValue: $0)?.hasDemotions == false }) {
            let raising = "martlet cluster set-features \(name)=\(FormatLevel.newest.rawValue)"
            return ("A demotion needs format level 3.", "To allow demotions, finish the upgrade: \(raising)")
        }
        if nodes.contains(where: { $0.settings[Node.demotionSetting] == "false" }) {
            return ("\(Node.demotionSetting) is false.", nil)
        }
        if runningNodes.count < 3 { return ("Two brokers cannot tell which of them is sick.", nil) }
        if let other = demoted.first(where: \.demotion.isAutomatic) {
            return ("Broker \(other.id) is demoted already, and the cluster demotes only one at a time.", nil)
        }
        if witnessCount * 2 <= runningNodes.count {
            return ("More than half of the running brokers have to see the symptom.", nil)
        }
        return ("Its demotion is not stored yet, which needs etcd.", nil)
    }
}

extension ClusterFacts.Node {
    /// These are the limits above which brokers accuse each other.
    private static let slowSyncMs: Int64 = 100
    private static let stalledSyncMs: Int64 = 750

    /// For example "/data of broker 3 has syncs that take 203 ms", for each log directory with a symptom.
    fileprivate var slowDirectories: [String] {
        (health?.directories ?? []).compactMap { directory in
            let name = "\(directory.path.printable) of broker \(id)"
            if directory.stallMs >= Self.stalledSyncMs {
                return "\(name) has \(BrokerSymptom(.stalledDisk, milliseconds: directory.stallMs))"
            }
            guard directory.syncTimeMs >= Self.slowSyncMs else { return nil }
            return "\(name) has \(BrokerSymptom(.slowDisk, milliseconds: directory.syncTimeMs))"
        }
    }
}

extension BrokerSymptom {
    fileprivate var advice: String {
        switch kind {
        case .unresponsive?:
            "check the network between the brokers, and whether its machine is paused or its disk frozen"
        case .stalledShard?: "check its machine for a frozen file system, and for a lack of processor time"
        case .stalledDisk?: "check its disk with dmesg, and the limits of a network volume"
        case .slowDisk?: "check its disk with iostat -x 1 and smartctl, and look for other programs that use it"
        case nil: "read its log"
        }
    }
}
