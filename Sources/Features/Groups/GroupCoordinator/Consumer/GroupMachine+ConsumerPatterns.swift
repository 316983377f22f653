import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import MartletCollections
import Metadata

/// Subscriptions by regular expression. The matching topics are stored, so that all members with the same expression
/// read the same topics.
extension GroupMachine {
    /// The shortest time between two evaluations of a group's patterns, in milliseconds.
    static let patternPause: Int64 = 10_000

    /// Checks that a pattern that is new to the group is a valid regular expression.
    func checkPattern(of change: MemberChange, in group: ConsumerGroup) throws(ConsumerRefusal) {
        guard change.patternChanged, let pattern = change.after.metadata.pattern,
            !group.usedPatterns.contains(pattern)
        else { return }
        do {
            _ = try patterns.compile(pattern.text)
        } catch {
            throw ConsumerRefusal(
                .invalidRegularExpression,
                "SubscribedTopicRegex `\(pattern)` is not a valid regular expression: \(error.reason).")
        }
    }

    /// Handles a change of a member's pattern: drops unused patterns, and evaluates a new one.
    mutating func patternChanged(
        _ change: MemberChange, _ name: Name, _ client: GroupClient, _ effects: inout Effects<GroupMachine>
    ) {
        dropUnusedPatterns(name, &effects)
        if let pattern = change.after.metadata.pattern, consumer(name).patterns[pattern] == nil {
            resolve(pattern, name, client, &effects)
        }
    }

    mutating func dropUnusedPatterns(_ name: Name, _ effects: inout Effects<GroupMachine>) {
        let group = consumer(name)
        guard !group.patterns.isEmpty else { return }
        for pattern in Set(group.patterns.keys).subtracting(group.usedPatterns).sorted() {
            write(.consumerPattern(name, pattern: pattern, nil), &effects)
        }
    }

    /// Evaluates the patterns of a group again if topics were created or deleted, and after `patternRefreshInterval` in
    /// any case.
    mutating func refreshPatterns(_ name: Name, _ client: GroupClient, _ effects: inout Effects<GroupMachine>) {
        let group = consumer(name)
        guard !group.patterns.isEmpty else { return }
        let resolved = group.patterns.values
        let last = resolved.map(\.time).max() ?? 0
        let (age, overflow) = effects.now.wall.subtractingReportingOverflow(last)
        // If the clock went back, the age is unknown, and the patterns are evaluated.
        let isOld = overflow || age < 0 || age >= rules.patternRefreshInterval
        guard isOld || age >= GroupMachine.patternPause && resolved.contains(where: { $0.version < topicsVersion })
        else { return }
        for pattern in group.usedPatterns.sorted() { resolve(pattern, name, client, &effects) }
    }

    private mutating func resolve(
        _ pattern: Name, _ name: Name, _ client: GroupClient, _ effects: inout Effects<GroupMachine>
    ) {
        // Stored patterns were valid when a member joined with them. Compiling can only fail here if another
        // implementation accepted the pattern.
        guard let compiled = try? patterns.compile(pattern.text) else { return }
        var value = ConsumerGroupRegularExpressionValue()
        value.topics = image.topics.all.map(\.name).filter(compiled.matches).filter(client.seesTopic).sorted()
        value.version = image.position.offset
        value.timestamp = effects.now.wall
        // The group may read other topics now, although the metadata has not changed.
        if consumer(name).patterns[pattern]?.topics != Set(value.topics.map { Name($0) }) { refreshes[name] = nil }
        write(.consumerPattern(name, pattern: pattern, value), &effects)
    }
}
