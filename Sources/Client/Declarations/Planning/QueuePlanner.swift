import MartletConfiguration

/// Plans the changes of the share groups of queues. `TopicPlanner` has their topics.
struct QueuePlanner {
    let cluster: ClusterState
    let prunes: Bool

    func add(_ queue: QueueDeclaration, to plan: inout Plan) {
        let existing = cluster.groups[queue.group] ?? ClusterState.Group()
        if let reason = obstacle(to: queue, existing: existing) {
            plan.obstacles.append(Plan.Obstacle(line: queue.line, reason: reason))
            return
        }
        switch queue.presence {
        case .present:
            addSettings(of: queue, existing: existing, to: &plan)
            if !existing.topics.contains(queue.topic) {
                plan.changes.append(Change(action: .startGroup(queue.group, topic: queue.topic), line: queue.line))
            }
        case .absent:
            if existing.existence == .shareGroup {
                plan.changes.append(Change(action: .deleteGroup(queue.group), line: queue.line, risks: [.deletion]))
            }
            if !existing.settings.isEmpty {
                let action = Change.Action.deleteGroupSettings(
                    group: queue.group, names: existing.settings.keys.sorted())
                plan.changes.append(Change(action: action, line: queue.line, risks: [.deletion]))
            }
        }
    }

    private func obstacle(to queue: QueueDeclaration, existing: ClusterState.Group) -> String? {
        if existing.existence == .otherType { return "the group \(queue.group) is not a share group" }
        guard queue.presence == .absent else { return nil }
        if let other = existing.topics.subtracting([queue.topic]).min() {
            return "the group \(queue.group) cannot be deleted, since it also reads the topic \(other)"
        }
        // With a wrong name of the group, the topics would be deleted under running workers.
        if existing.settings.isEmpty, cluster.topics[queue.topic] != nil {
            return "the topic \(queue.topic) is no queue with the group \(queue.group)"
        }
        if let letters = existing.settings[GroupSetting.errorsDeadletterqueueTopicName.name],
            letters != queue.deadLetterTopic
        {
            return "the group \(queue.group) writes its dead letters to \(letters); give that as deadLetterTopic"
        }
        if let use = existing.otherUse { return "the queue \(queue.topic) cannot be deleted, since \(use)" }
        return nil
    }

    private func addSettings(of queue: QueueDeclaration, existing: ClusterState.Group, to plan: inout Plan) {
        var edits: [Edit<String>] = []
        for (name, value) in queue.settings.sorted(by: { $0.key < $1.key }) {
            let old = existing.settings[name]
            if let old, areEqual(old, value, asSetting: name) { continue }
            edits.append(Edit(name: name, old: old, new: value))
        }
        let undeclared = existing.settings.filter {
            queue.settings[$0.key] == nil && $0.key != GroupSetting.shareMirror.name
        }
        for (name, value) in undeclared.sorted(by: { $0.key < $1.key }) {
            if prunes {
                edits.append(Edit(name: name, old: value, new: nil))
            } else {
                plan.leftovers.append(.groupSetting(group: queue.group, name: name, value: value))
            }
        }
        guard !edits.isEmpty else { return }
        plan.changes.append(Change(action: .configureGroup(queue.group, edits), line: queue.line))
    }

    private func areEqual(_ left: String, _ right: String, asSetting name: String) -> Bool {
        guard let key = GroupKey.key(name)?.definition, let leftValue = try? key.parse(left),
            let rightValue = try? key.parse(right)
        else { return left == right }
        return leftValue == rightValue
    }
}
