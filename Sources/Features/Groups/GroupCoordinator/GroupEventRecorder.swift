import MartletBytes
import MartletClocks
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// Records what happens to groups in their histories, and passes each event to an observer.
final class GroupEventRecorder {
    private let store: GroupStore
    private let observer: ((GroupNotice) -> Void)?
    var histories = GroupHistories()

    init(store: GroupStore, observer: ((GroupNotice) -> Void)?) {
        self.store = store
        self.observer = observer
    }

    /// Adds an event to the history of a group, and passes it to the observer.
    func note(_ event: GroupEvent, of name: Name) {
        histories.note(event, of: name)
        notify(event, of: name)
    }

    func note(
        _ kind: GroupEvent.Kind, member: NotedMember?, reason: String, of name: Name, group: ClassicGroup,
        _ now: CoordinatorTime
    ) {
        note(
            GroupEvent(
                time: now.wall.timestamp, generation: group.generation, kind: kind, member: member, reason: reason),
            of: name)
    }

    /// Adds an event with the generation or epoch that the group has now.
    func note(
        _ kind: GroupEvent.Kind, member: NotedMember?, reason: String, of name: Name, _ now: CoordinatorTime
    ) {
        let epoch = store.groups[name]?.generation ?? -1
        note(
            GroupEvent(time: now.wall.timestamp, generation: epoch, kind: kind, member: member, reason: reason),
            of: name)
    }

    func remember(_ refusal: GroupRefusal, _ now: CoordinatorTime) {
        guard let memory = refusal.memory else { return }
        noteRefusal(memory.error, reason: memory.reason, member: memory.member, of: memory.group, now)
    }

    /// Adds a refused request to the history of its group. Groups that never existed get no history.
    func noteRefusal(
        _ error: ErrorCode, reason: String, member: NotedMember, of name: Name, _ now: CoordinatorTime
    ) {
        guard store.groups[name] != nil || histories.has(name) else { return }
        let event = GroupEvent(
            time: now.wall.timestamp, generation: store.groups[name]?.generation ?? -1, kind: .refused, member: member,
            reason: "\(reason) (\(error))")
        histories.note(event, error: error, of: name)
        notify(event, of: name)
    }

    /// Drops the history of each group that is gone, when its newest event is older than the retention of offsets.
    /// Otherwise short-lived groups would fill the limit of the histories, and push out those of the groups that last.
    func expireHistories(at now: WallTime) {
        histories.removeAll { [store] name, lastTime in
            store.groups[name] == nil && now.ageMs(of: lastTime) >= store.rules.offsetRetention
        }
    }

    private func notify(_ event: GroupEvent, of name: Name) {
        guard let observer else { return }
        let cause = event.kind == .rebalanceEnded ? histories.lastReason(for: .rebalanceStarted, of: name) : nil
        observer(GroupNotice(group: name, event: event, members: store.groups[name]?.memberCount ?? 0, cause: cause))
    }
}

extension ClassicMember {
    var noted: NotedMember { NotedMember(id: id, instanceID: instanceID, clientID: Name(clientID), host: host) }
}

extension ModernMember {
    var noted: NotedMember {
        NotedMember(
            id: id, instanceID: metadata.instanceID, clientID: metadata.clientID, host: metadata.host)
    }
}

extension NotedMember {
    init(request: JoinGroupRequest, client: GroupClient) {
        self.init(
            id: request.member, instanceID: request.instance, clientID: Name(client.clientID), host: client.host)
    }

    init(request: some ModernHeartbeat, client: GroupClient) {
        self.init(
            id: request.member, instanceID: request.instance, clientID: Name(client.clientID), host: client.host)
    }
}
