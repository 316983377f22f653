import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata

/// What ordinary requests do with the topics and rules of mirrors.
extension Controller {
    /// Makes a rule this cluster's own, so that no mirror changes or removes it. Empty unless it is mirrored.
    package func adopt(_ rule: MirroredRule) -> [MetadataRecord] {
        let releases = image.mirrors.holders(of: rule).map { MirrorRecord.rule(mirror: $0, rule, isHeld: false) }
        let origins: [MirrorRecord] = image.mirrors.origins(of: rule) == nil ? [] : [.ruleOrigins(rule, nil)]
        return (releases + origins).map { .mirror($0) }
    }

    /// Whether a mirror would give a topic this name. Such a topic is not created on demand: a client that comes early would take the name.
    func isKeptForMirror(_ name: String) -> Bool {
        name != configuration.settings.auditTopic
            && image.mirrors.settings.values.contains { texts in
                guard let settings = try? MirrorSettings(texts), settings.state != .promoted else { return false }
                return name.hasPrefix(settings.topics.prefix)
                    && settings.topics.selects(String(name.dropFirst(settings.topics.prefix.count)))
            }
    }
}

extension ControllerError {
    /// The refusal to delete a topic or to add partitions; nil unless the topic is mirrored and has not been promoted.
    init?(changingMirrored topic: TopicImage, in image: ClusterImage) {
        guard let mirrored = image.mirrors.topics[topic.id], !mirrored.isPromoted else { return nil }
        self.init(
            .policyViolation,
            "\(topic.name) is mirrored, and follows its source until 'martlet mirror promote \(mirrored.mirror) \(topic.name)'."
        )
    }
}
