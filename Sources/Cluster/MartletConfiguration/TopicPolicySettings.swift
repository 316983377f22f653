import MartletTextFormats

extension BrokerSettings {
    /// The name of a rule for topics in these settings that a stored `exempt.pattern` would lift. It is nil if there is none,
    /// or if these settings have a pattern of their own, which replaces the stored one.
    public var ruleWithoutExemption: String? {
        guard written[BrokerSetting.topicPolicyExemptPattern.name] == nil else { return nil }
        let undeletable = BrokerSetting.topicPolicyUndeletablePattern.name
        let liftable = BrokerKeys.topicPolicy.map(\.name).filter { $0 != undeletable }
        return liftable.first { written[$0]?.text.isEmpty == false }
    }

    /// Returns a problem for each lower bound of the rules for topics that is above its upper bound.
    func checkTopicPolicy() -> [ConfigurationProblem] {
        let pairs: [(minimum: BrokerSetting<Int64?>, maximum: BrokerSetting<Int64?>)] = [
            (.topicPolicyMinPartitions, .topicPolicyMaxPartitions),
            (.topicPolicyMinReplicas, .topicPolicyMaxReplicas),
            (.topicPolicyMinRetentionMs, .topicPolicyMaxRetentionMs),
            (.topicPolicyMinRetentionBytes, .topicPolicyMaxRetentionBytes),
        ]
        return pairs.compactMap { pair in
            guard let minimum = self[pair.minimum], let maximum = self[pair.maximum], minimum > maximum else {
                return nil
            }
            return problem(with: pair.minimum, message: "\(minimum) is above \(pair.maximum.name), which is \(maximum)")
        }
    }
}

extension LiveSettings {
    /// Checks a change of the rules for topics at run time. These are the settings after the change.
    ///
    /// A rule in the broker's own settings cannot be changed or lifted by a request, just as Kafka's policy classes
    /// cannot.
    func checkTopicPolicy(before: LiveSettings) throws(SettingRefusal) {
        let names = BrokerKeys.topicPolicy.map(\.name)
        if let name = names.first(where: { broker[$0] != nil && broker[$0] != before.broker[$0] }) {
            throw SettingRefusal(message: "\(name) can only be set for all brokers")
        }
        let changed = names.filter { cluster[$0] != before.cluster[$0] }
        guard !changed.isEmpty else { return }
        for name in changed {
            guard let own = settings.written[name]?.text, own != cluster[name]?.trimmed else { continue }
            throw SettingRefusal(message: "this broker was started with \(name)=\(own), which stays in force")
        }
        try checkExemption(before: before)
        if let problem = inForce.checkTopicPolicy().first {
            throw SettingRefusal(message: "\(problem.key): \(problem.message)")
        }
    }

    /// A new exemption would lift the broker's own rules for the topics that it names. Removing one lifts nothing.
    private func checkExemption(before: LiveSettings) throws(SettingRefusal) {
        let exemption = BrokerSetting.topicPolicyExemptPattern.name
        let isNew = cluster[exemption] != nil && cluster[exemption] != before.cluster[exemption]
        guard isNew, let own = settings.ruleWithoutExemption else { return }
        throw SettingRefusal(
            message: "this broker was started with \(own), so \(exemption) belongs in its settings too")
    }
}
