import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Subscriptions by regular expression. The matching topics are stored, so that all members with the same expression
/// read the same topics.
struct PatternResolver {
    let store: GroupStore
    let compiler: any TopicPatternCompiler

    /// The shortest time between two evaluations of a group's patterns, in milliseconds.
    static let patternPause: Int64 = 10_000
    /// How many names one heartbeat matches, unless a single pattern needs more. Compiling a pattern counts as 100.
    static let matchesPerHeartbeat = 1_000

    /// Checks that a pattern that is new to the group is a valid regular expression.
    func check(of change: MemberChange, in group: ModernGroup) throws(MemberRefusal) {
        guard change.patternChanged, let pattern = change.after.metadata.pattern,
            !group.usedPatterns.contains(pattern)
        else { return }
        do {
            _ = try compiler.compile(pattern.text)
        } catch {
            throw MemberRefusal(
                code: .invalidRegularExpression,
                message: "SubscribedTopicRegex `\(pattern)` is not a valid regular expression: \(error.reason).")
        }
    }

    /// Handles a change of a member's pattern: drops unused patterns, and evaluates a new one.
    func patternChanged(
        _ change: MemberChange, groupID name: Name, client: GroupClient, effects: inout Effects<GroupMachine>
    ) {
        dropUnused(groupID: name, effects: &effects)
        if let pattern = change.after.metadata.pattern, store.modern(name).patterns[pattern] == nil {
            resolve(pattern, groupID: name, client: client, effects: &effects)
        }
    }

    func dropUnused(groupID name: Name, effects: inout Effects<GroupMachine>) {
        let group = store.modern(name)
        guard !group.patterns.isEmpty else { return }
        for pattern in Set(group.patterns.keys).subtracting(group.usedPatterns).sorted() {
            store.write(.consumerPattern(name, pattern: pattern, nil), effects: &effects)
        }
    }

    /// Evaluates the patterns of a group again if topics were created or deleted, and after `patternRefreshInterval` in
    /// any case. Many patterns are spread over the next heartbeats: each pattern has a member that sends them.
    func refresh(groupID name: Name, client: GroupClient, effects: inout Effects<GroupMachine>) {
        let group = store.modern(name)
        var due = store.duePatterns.removeValue(forKey: name) ?? duePatterns(of: group, effects.now)[...]
        guard !due.isEmpty else { return }
        var left = max(Self.matchesPerHeartbeat / (store.image.topics.count + 100), 1)
        while left > 0, let pattern = due.popFirst() {
            guard group.uses(pattern) else { continue }
            resolve(pattern, groupID: name, client: client, effects: &effects)
            left -= 1
        }
        if !due.isEmpty { store.duePatterns[name] = due }
    }

    private func duePatterns(of group: ModernGroup, _ now: CoordinatorTime) -> [Name] {
        guard !group.patterns.isEmpty else { return [] }
        let resolved = group.patterns.values
        let last = resolved.map(\.time).max() ?? 0
        let (age, overflow) = now.wall.timestamp.subtractingReportingOverflow(last)
        // If the clock went back, the age is unknown, and the patterns are evaluated.
        let isOld = overflow || age < 0 || age >= store.rules.patternRefreshInterval
        let topicsVersion = store.topics.topicsVersion
        guard isOld || age >= Self.patternPause && resolved.contains(where: { $0.version < topicsVersion })
        else { return [] }
        return group.usedPatterns.sorted()
    }

    private func resolve(
        _ pattern: Name, groupID name: Name, client: GroupClient, effects: inout Effects<GroupMachine>
    ) {
        // Stored patterns were valid when a member joined with them. Compiling can only fail here if another
        // implementation accepted the pattern.
        guard let compiled = try? compiler.compile(pattern.text) else { return }
        var value = ConsumerGroupRegularExpressionValue()
        value.topics = store.image.topics.all.map(\.name).filter(compiled.matches).filter(client.seesTopic).sorted()
        value.version = store.image.position.offset
        value.timestamp = effects.now.wall.timestamp
        // The group may read other topics now, although the metadata has not changed.
        if store.modern(name).patterns[pattern]?.topics != Set(value.topics.map { Name($0) }) {
            store.topics.invalidate(name)
        }
        store.write(.consumerPattern(name, pattern: pattern, value), effects: &effects)
    }
}

/// A regular expression in RE2's syntax, which KIP-848 has the broker evaluate.
public protocol TopicPattern: Sendable {
    /// Whether it matches the whole name.
    func matches(_ topic: String) -> Bool
}

public protocol TopicPatternCompiler: Sendable {
    func compile(_ expression: String) throws(TopicPatternError) -> any TopicPattern
}

/// The expression is not valid, or would need too much memory.
public struct TopicPatternError: Error, Equatable {
    /// In Kafka's words: "missing closing ]".
    public var reason: String

    public init(_ reason: String) { self.reason = reason }
}
