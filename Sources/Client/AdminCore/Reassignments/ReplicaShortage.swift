import MartletBytes
import MartletKafkaClientCore

/// A topic that a plan leaves with fewer replicas than its min.insync.replicas.
package struct ReplicaShortage {
    package let topic: String
    package let replicaCount: Int
    package let minimum: Int
}

extension ReassignmentAdmin {
    /// Finds the shortages that a plan causes, sorted by topic. Topics whose settings cannot be read are left out.
    package func shortages(after plan: ReassignmentPlan, completion: @escaping ([ReplicaShortage]) -> Void) {
        let reduced = plan.moves.filter { $0.to.count < $0.from.count }.map { ($0.partition.topic, $0.to.count) }
        let remaining = Dictionary(reduced) { min($0, $1) }
        client.admin.topics.minimumInSyncReplicas(of: remaining.keys.sorted()) { minimums in
            completion(
                minimums.sorted { $0.key < $1.key }.compactMap { topic, minimum in
                    guard let count = remaining[topic], count < minimum else { return nil }
                    return ReplicaShortage(topic: topic, replicaCount: count, minimum: minimum)
                })
        }
    }
}
