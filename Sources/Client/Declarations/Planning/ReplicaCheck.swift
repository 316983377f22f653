import MartletConfiguration

/// Finds each declared `min.insync.replicas` that is above the number of replicas. The brokers accept such a value, and then
/// acknowledge records that have fewer copies.
struct ReplicaCheck {
    let declarations: Declarations
    let cluster: ClusterState

    var warnings: [Plan.Warning] {
        var warnings: [Plan.Warning?] = []
        if let defaults = declarations.clusterSettings {
            warnings.append(
                warning(about: defaults.settings, line: defaults.line, limit: cluster.brokerCount, of: "brokers"))
        }
        for topic in declarations.topics where topic.presence == .present {
            let limit = replicationFactor(of: topic)
            warnings.append(
                warning(about: topic.settings, line: topic.line, limit: limit, of: "replicas of \(topic.name)"))
        }
        return warnings.compactMap { $0 }
    }

    /// The number of brokers stands in for a default that the caller may not read.
    private func replicationFactor(of topic: TopicDeclaration) -> Int? {
        if let declared = topic.replicationFactor { return Int(declared) }
        if let existing = cluster.topics[topic.name] { return existing.replicationFactor }
        let name = "default.replication.factor"
        let brokerDefault = declarations.clusterSettings?.settings[name] ?? cluster.brokerSettings.first?[name]
        return brokerDefault.flatMap { Int($0) } ?? cluster.brokerCount
    }

    /// - Parameter limit: how many of `things` there are; nil if that is unknown.
    private func warning(about settings: [String: String], line: Int, limit: Int?, of things: String) -> Plan.Warning? {
        let name = TopicKey.minInSyncReplicas.name
        guard let limit, let text = settings[name], let minimum = Int(text), minimum > limit else { return nil }
        let fact = "\(name)=\(minimum) is above the number of \(things), which is \(limit)"
        return Plan.Warning(line: line, reason: "\(fact): records will have fewer replicas than that minimum")
    }
}
