import MartletConfiguration

extension SourceTopic {
    /// A target topic that is written by Produce keeps the records' timestamps only with these settings.
    private static let keepingTimestamps: [TopicKey: String] = [
        .messageTimestampType: "CreateTime", .messageTimestampBeforeMaxMs: "\(Int64.max)",
        .messageTimestampAfterMaxMs: "\(Int64.max)",
    ]

    /// The changes to the settings of this topic's target in Apache Kafka, where nil unsets, and remarks for the user.
    /// Keys that the target does not describe, such as those with `martlet.`, are left out.
    public func changes(ofExported target: SourceTopic, overrides: [String: String]) -> (
        changes: [String: String?], remarks: [String]
    ) {
        var wanted = mirroredSettings(replicationFactor: target.replicationFactor) {
            target.ownKeys.contains($0.name) ? nil : target.settings[$0.name]
        }
        var remarks: [String] = []
        for (key, value) in SourceTopic.keepingTimestamps where overrides[key.name] == nil {
            if let own = wanted[key.name], own != value {
                remarks.append(
                    "\(target.name) has \(key.name)=\(value), so that records keep their timestamps; set it to \(own) after the switch"
                )
            }
            let isDefault = target.settings[key.name] == value && !target.ownKeys.contains(key.name)
            wanted[key.name] = isDefault ? nil : value
        }
        for key in wanted.keys where target.settings[key] == nil {
            wanted[key] = nil
            if ownKeys.contains(key) {
                remarks.append("\(target.name) is without \(key): the target has no such setting")
            }
        }
        wanted.merge(overrides) { $1 }
        var changes: [String: String?] = [:]
        for key in Set(SourceTopic.mirroredKeys.map(\.name)).union(wanted.keys) {
            let present = target.ownKeys.contains(key) ? target.settings[key] : nil
            if present != wanted[key] { changes.updateValue(wanted[key], forKey: key) }
        }
        return (changes, remarks.sorted())
    }
}
