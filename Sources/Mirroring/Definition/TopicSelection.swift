import Configuration
import Metadata

/// Which topics of the source are copied, and how their copies are named.
public struct TopicSelection: Sendable, Equatable {
    /// The topic of schemas is never copied as a topic: its records would replace those of the target's own registry.
    public static let schemasTopic = "_schemas"

    public let included: NamePatterns
    public let excluded: NamePatterns
    /// Stands in front of each copy's name.
    public let prefix: String

    /// The patterns have commas between them.
    public init(included: String, excluded: String = "", prefix: String = "") throws(InvalidMirror) {
        (self.included, self.excluded, self.prefix) = try (NamePatterns(included), NamePatterns(excluded), prefix)
        if self.included.isEmpty { throw InvalidMirror("name a topic, or '*' for all") }
        if TopicName.problem(with: prefix + "x") != nil || prefix.hasPrefix("__") {
            throw InvalidMirror("'\(prefix)' cannot be the beginning of a topic's name")
        }
    }

    /// Whether the source's topic with this name is copied. Those that begin with `__` have to be named exactly.
    public func selects(_ name: String) -> Bool {
        guard !TopicName.isInternal(name), name != TopicSelection.schemasTopic, !excluded.matches(name) else {
            return false
        }
        return name.hasPrefix("__") ? included.names(name) : included.matches(name)
    }

    public func targetName(of name: String) -> String { prefix + name }

    /// What a topic of the source is called in the subjects of its schemas here, also before that topic exists.
    public func nameInSubjects(_ name: String) -> String {
        selects(name) && !closesLoop(name, settings: [:], targetCluster: "") ? targetName(of: name) : name
    }

    /// Whether a copy would bring a topic back to the cluster that it has come from.
    ///
    /// Martlet's mirrors note that in the settings of their copies. Other programs leave only the name: there a prefix that ends
    /// with a dot, as MirrorMaker's do, shows that the topic has passed this mirror before.
    public func closesLoop(_ name: String, settings: [String: String], targetCluster: String) -> Bool {
        let origins = Origins(settings[TopicKey.mirrorOrigins.name])
        let hasPassed = prefix.hasSuffix(".") && name.split(separator: ".").dropLast().contains(prefix.dropLast())
        return hasPassed || origins.contains(targetCluster)
    }
}
