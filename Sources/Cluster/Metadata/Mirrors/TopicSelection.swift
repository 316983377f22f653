import MartletConfiguration

/// Which topics of the source are mirrored, and their names in the target.
public struct TopicSelection: Sendable, Equatable {
    /// The topic of schemas is never mirrored as a topic: its records would replace those of the target's own registry.
    public static let schemasTopic = "_schemas"

    /// The beginnings of the names under which brokers and Martlet's commands keep their own state.
    private static let reservedPrefixes = ["__martlet", "__cluster_metadata", "__remote_log_metadata"]

    public let included: NamePatterns
    public let excluded: NamePatterns
    /// The prefix of each mirrored topic's name.
    public let prefix: String

    /// The patterns have commas between them.
    ///
    /// - Throws: `InvalidMirror` if a pattern or the prefix is invalid, or `included` is empty.
    public init(included: String, excluded: String = "", prefix: String = "") throws(InvalidMirror) {
        self.included = try NamePatterns(included)
        self.excluded = try NamePatterns(excluded)
        self.prefix = prefix
        if self.included.isEmpty { throw InvalidMirror("name a topic, or '*' for all") }
        if TopicName.problem(with: prefix + "x") != nil || prefix.hasPrefix("__") {
            throw InvalidMirror("'\(prefix)' cannot be the beginning of a topic's name")
        }
    }

    /// Whether the source's topic with this name is mirrored. A name that begins with `__` needs a pattern that does
    /// too, and a reserved one has to be named exactly.
    public func selects(_ name: String) -> Bool {
        guard isMatched(name) else { return false }
        if TopicSelection.isReserved(name) { return included.names(name) }
        return !name.hasPrefix("__") || included.beginning(with: "__").matches(name)
    }

    /// Why the built-in dead-letter topic of a mirrored share group does not come with that group; nil if it does.
    public func reasonToLeaveOut(lettersIn name: String) -> String? {
        if excluded.matches(name) { return "\(name) is excluded" }
        return prefix.isEmpty ? nil : "they name their topics without the prefix, so redrive them at the source"
    }

    /// A line for each of the source's topics that the patterns seem to select, and that is not mirrored.
    public func remarks(on names: some Sequence<String>) -> [String] {
        names.filter { isMatched($0) && !selects($0) }.sorted().map { name in
            let reason =
                TopicSelection.isReserved(name)
                ? "it has the state of the source's brokers or tools"
                : "a name that begins with __ needs a pattern such as '__*'"
            return "topic \(name) is not mirrored: \(reason)"
        }
    }

    private static func isReserved(_ name: String) -> Bool { reservedPrefixes.contains(where: name.hasPrefix) }

    /// The topics of groups, their built-in letters, transactions and schemas never match: their contents are mirrored in other ways.
    private func isMatched(_ name: String) -> Bool {
        !TopicName.isInternal(name) && name != TopicSelection.schemasTopic && included.matches(name)
            && !excluded.matches(name)
    }

    public func targetName(of name: String) -> String { prefix + name }

    /// What a topic of the source is called in the subjects of its schemas here, also before that topic exists.
    public func nameInSubjects(_ name: String) -> String {
        selects(name) && !closesLoop(name, settings: [:], targetCluster: "") ? targetName(of: name) : name
    }

    /// Whether mirroring would bring a topic back to the cluster that it came from.
    ///
    /// Martlet's mirrors note that in the settings of their topics. Other programs leave only the name: there a prefix
    /// that ends with a dot, as MirrorMaker's do, shows that the topic has passed this mirror before.
    public func closesLoop(_ name: String, settings: [String: String], targetCluster: String) -> Bool {
        let origins = Origins(settings[TopicKey.mirrorOrigins.name])
        let hasPassed = prefix.hasSuffix(".") && name.split(separator: ".").dropLast().contains(prefix.dropLast())
        return hasPassed || origins.contains(targetCluster)
    }
}
