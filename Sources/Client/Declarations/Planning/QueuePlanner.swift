import MartletConfiguration

/// Plans the changes of the share groups of queues. `TopicPlanner` has their topics.
struct QueuePlanner {
    let cluster: ClusterState
    let prunes: Bool

    func add(_ queue: QueueDeclaration, to plan: inout Plan) {
        let existing = cluster.groups[queue.group] ?? ClusterState.Group()
        guard existing.existence != .otherType else {
            let reason = "the group \(queue.group) is not a share group"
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
            addDeletion(of: queue, existing: existing, to: &plan)
        }
    }

    /// Replaces the deletions of the queue's topics by one change, which has the checks and the order of `martlet queue delete`.
    private func addDeletion(of queue: QueueDeclaration, existing: ClusterState.Group, to plan: inout Plan) {
        let topics = [queue.topic, queue.deadLetterTopic].filter { cluster.topics[$0] != nil }
        if topics.isEmpty, existing.existence == .missing, existing.settings.isEmpty { return }
        let topicDeletions = topics.map(Change.Action.deleteTopic)
        plan.changes.removeAll { topicDeletions.contains($0.action) }
        plan.changes.append(Change(action: .deleteQueue(queue), line: queue.line, risks: [.deletion]))
    }

    private func addSettings(of queue: QueueDeclaration, existing: ClusterState.Group, to plan: inout Plan) {
        var edits: [Edit<String>] = []
        for (name, value) in queue.settings.sorted(by: { $0.key < $1.key }) {
            let old = existing.settings[name]
            if let old, areEqual(old, value, as: GroupKey.key(name)?.definition) { continue }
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
}
