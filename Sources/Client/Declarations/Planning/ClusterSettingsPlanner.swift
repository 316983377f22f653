import MartletConfiguration

/// Plans the changes of the settings for all brokers.
///
/// It never prunes. The brokers store settings there too, such as `min.insync.replicas`, which a file must not remove by
/// leaving it out.
struct ClusterSettingsPlanner {
    let cluster: ClusterState

    func add(_ declared: ClusterSettingsDeclaration, to plan: inout Plan) {
        var edits: [Edit<String>] = []
        var changed: [String: String] = [:]
        for (name, value) in declared.settings.sorted(by: { $0.key < $1.key }) {
            if let reason = obstacle(toSetting: name) {
                plan.obstacles.append(Plan.Obstacle(line: declared.line, reason: reason))
                continue
            }
            let old = cluster.clusterSettings[name]
            if let old, areEqual(old, value, as: BrokerKeys.key(name)) { continue }
            edits.append(Edit(name: name, old: old, new: value))
            changed[name] = value
        }
        guard !edits.isEmpty else { return }
        let risks = Risk.of(newDefaults: changed, brokerSettings: cluster.brokerSettings)
        plan.changes.append(Change(action: .configureCluster(edits), line: declared.line, risks: risks))
    }

    private func obstacle(toSetting name: String) -> String? {
        // Brokers accept any name, and hide the values of those that they do not know.
        if BrokerKeys.isSensitive(name) {
            return "\(name) is a secret or no setting of brokers, so it cannot be declared"
        }
        // `CallerAccess` judges the changes of ACLs by the mode that is in force.
        if name == "martlet.authorizer.mode" {
            return "only 'martlet config set' changes \(name), which may shut you out"
        }
        return nil
    }
}
