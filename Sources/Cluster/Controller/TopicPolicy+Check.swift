import MartletKafkaProtocol

extension TopicPolicy {
    /// The one place where the rules for topics refuse a decision.
    ///
    /// - Throws: POLICY_VIOLATION, with each rule that the change would break.
    func check(_ change: TopicChange, of topic: String) throws(ControllerError) {
        let broken = violations(by: change, of: topic)
        guard !broken.isEmpty else { return }
        let rules = broken.joined(separator: "; ")
        throw ControllerError(.policyViolation, "The rules for topics refuse this for '\(topic)': \(rules).")
    }
}
