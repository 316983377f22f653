import MartletConfiguration

/// Recognizes the settings of one of several Kafka brokers. Without etcd each would start as a cluster of its own, and clients would
/// find their records in one and miss them in the next.
enum KafkaTopology {
    private static let firstGeneratedID = 1_001
    private static let advice = """
        Each broker would be a cluster of its own, since Martlet's find each other through etcd: add an etcd, and give every broker \
        MARTLET_METADATA_STORE=etcd://HOST:2379/NAME, as deploy/compose/cluster.yaml does
        """

    static func refuseSeveralBrokers(_ settings: BrokerSettings, _ variables: KafkaVariables) {
        let quorums =
            ["controller.quorum.voters", "controller.quorum.bootstrap.servers"].compactMap { settings.written[$0] }.map
        { ($0.text, $0.origin) }
            + [variables.take("KAFKA_INITIAL_CONTROLLERS")].compactMap(\.self).map { ($0.value, $0.origin) }
        if let (_, origin) = quorums.first(where: { $0.0.split(separator: ",").count > 1 }) {
            return variables.refuse(origin, "is a quorum of several KRaft voters. \(advice)")
        }
        let alone = "\(advice). If this is the only broker, remove the setting"
        if let (_, origin) = quorums.first, settings.explicit(.processRoles)?.text == "broker" {
            return variables.refuse(origin, "names a separate controller, which several brokers may share. \(alone)")
        }
        let hasOthers = [
            BrokerSetting.brokerId.name, BrokerSetting.nodeId.name, BrokerSetting.defaultReplicationFactor.name,
            BrokerSetting.offsetsTopicReplicationFactor.name,
        ]
        .compactMap { settings.written[$0].flatMap { Int($0.text) } }.contains { $0 > 1 && $0 != firstGeneratedID }
        if hasOthers, let zooKeeper = variables.take("KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT") {
            variables.refuse(
                zooKeeper.origin,
                "seems to join several brokers, as the id or a replication factor is above 1. \(alone)")
        }
    }
}
