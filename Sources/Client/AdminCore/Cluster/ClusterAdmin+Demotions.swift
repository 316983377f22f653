import MartletKafkaClientCore
import MartletKafkaMessages

extension RegisteredBroker {
    /// Says that the broker is demoted, and for how long; nil if it is not.
    package var demotionNotice: String? {
        guard let demotion else { return nil }
        let end = demotion.isAutomatic ? "it has recovered" : "'martlet cluster demote \(id) --undo'"
        return "broker \(id) is demoted \(demotion.reason), until \(end)"
    }
}

extension ClusterAdmin {
    /// Demotes a broker for an operator, or ends its demotion of either kind.
    package func alterDemotion(of broker: Int32, isDemoted: Bool, completion: @escaping AdminCompletion<Void>) {
        client.change(
            AlterDemotionRequest(brokerId: broker, isDemoted: isDemoted), subject: "broker \(broker)",
            doing: isDemoted ? "demoting broker \(broker)" : "ending the demotion of broker \(broker)",
            outcome: { ChangeResult($0.errorCode, $0.errorMessage) }, completion: completion)
    }

    /// Reads what a broker still does after its demotion.
    ///
    /// - Parameter brokers: all of the cluster. Any of them may describe the partitions, so this waits until they know of
    ///   the demotion. A broker that is cut off never does, which is no error.
    package func remainingRoles(
        of broker: Int32, among brokers: [RegisteredBroker], completion: @escaping AdminCompletion<RemainingRoles>
    ) {
        awaitNewestMetadata(at: brokers.filter { !$0.isFenced }.map(\.id)) { _ in
            client.describeCluster { result in completion(result.map { RemainingRoles(of: broker, in: $0) }) }
        }
    }
}
