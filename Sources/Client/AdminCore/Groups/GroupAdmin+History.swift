import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPlainText
import MartletTextFormats

/// What a group's coordinator remembers of it. Times are milliseconds since 1970.
public struct GroupHistory: Sendable, Equatable {
    /// One thing that happened to the group.
    public struct Event: Sendable, Equatable {
        /// The last time where it happened several times.
        public let time: Int64
        /// The first time.
        public let firstTime: Int64
        public let count: Int
        /// The generation, or group epoch, in which it happened.
        public let generation: Int32
        /// In a word or two: `joined`, `rebalance started`.
        public let kind: String
        /// Nil where it is about the group itself.
        public let member: Member?
        /// What led to it, in words.
        public let reason: String
    }

    /// The member that an event concerns.
    public struct Member: Sendable, Equatable {
        /// Empty where it was not given one yet.
        public let id: String
        /// Of a static member.
        public let instanceId: String?
        /// Empty where it is not known, as the host.
        public let clientId: String
        public let host: String
    }

    /// A member that a rebalance waits for.
    public struct Awaited: Sendable, Equatable {
        public let member: Member
        /// What it has to do, in words: `to join again`.
        public let task: String
        /// Since when; nil where it is not known.
        public let since: Int64?
        /// When it is thrown out for not doing it; nil where that is not done as long as it says that it is alive.
        public let deadline: Int64?
        /// Nil for one that has only an id yet.
        public let lastHeard: Int64?
        /// When it is thrown out unless it is heard of before.
        public let sessionEnd: Int64?
    }

    /// Nothing before it is remembered.
    public let since: Int64
    /// The newest last.
    public let events: [Event]
    /// Whom a rebalance that is under way waits for.
    public let awaited: [Awaited]
    /// When it goes on without them; nil where it waits for each of them by itself.
    public let awaitedUntil: Int64?
}

extension GroupAdmin {
    /// Asks what happened to a group. Nil from brokers that do not remember: Martlet's do, Kafka's do not.
    public func history(
        of name: String, completion: @escaping (Result<GroupHistory?, ClientError>) -> Void
    ) {
        var request = DescribeGroupsRequest()
        request.groups = [name]
        request.includeHistory = true
        client.sendToCoordinator(
            of: .group(name), request, refusal: { $0.groups.first?.errorCode ?? .none },
            completion: { result in
                completion(
                    result.flatMap { response in
                        guard let row = response.groups.first else { return .failure(.leftOut(name)) }
                        // A group whose partitions the broker assigns, or that is gone, is none that can be described.
                        let isOther = row.errorCode == .groupIdNotFound
                        guard row.errorCode == .none || isOther else {
                            return .failure(ClientError(row.errorCode, doing: "explaining group \(name)"))
                        }
                        return .success(GroupHistory(row))
                    })
            })
    }
}

extension GroupHistory {
    fileprivate init?(_ row: DescribeGroupsResponse.DescribedGroup) {
        guard row.historySince >= 0 else { return nil }
        since = row.historySince
        events = row.history.map {
            let hasMember = !$0.memberId.isEmpty || !$0.clientId.isEmpty || $0.instanceId != nil
            return Event(
                time: $0.time, firstTime: $0.firstTime < 0 ? $0.time : $0.firstTime, count: Int($0.count),
                generation: $0.generation, kind: $0.kind,
                member: hasMember
                    ? Member(id: $0.memberId, instance: $0.instanceId, client: $0.clientId, host: $0.clientHost) : nil,
                reason: $0.reason)
        }
        awaited = row.awaited.map {
            Awaited(
                member: Member(id: $0.memberId, instance: $0.instanceId, client: $0.clientId, host: $0.clientHost),
                task: $0.task,
                since: known($0.since), deadline: known($0.deadline), lastHeard: known($0.lastHeard),
                sessionEnd: known($0.sessionEnd))
        }
        awaitedUntil = known(row.awaitedUntil)
    }
}

extension GroupHistory.Member {
    fileprivate init(id: String, instance: String?, client: String, host: String) {
        self.id = id
        instanceId = instance
        clientId = client
        self.host = shownHost(host)
    }
}

/// An unknown time is sent as -1.
private func known(_ time: Int64) -> Int64? { time < 0 ? nil : time }

extension GroupHistory.Event: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "time": instant(time), "generation": .integer(generation), "event": .string(kind),
            "member": text(member?.id), "instance": text(member?.instanceId), "client": text(member?.clientId),
            "host": text(member?.host), "reason": .string(reason), "count": .integer(count),
            "firstTime": instant(firstTime),
        ])
    }
}

extension GroupHistory.Awaited: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "event": .string("awaited"), "member": text(member.id), "instance": text(member.instanceId),
            "client": text(member.clientId), "host": text(member.host), "task": .string(task), "since": instant(since),
            "lastHeard": instant(lastHeard), "deadline": instant(deadline), "sessionEnd": instant(sessionEnd),
        ])
    }
}

private func text(_ value: String?) -> JSON { .nullable(value.flatMap { $0.isEmpty ? nil : $0 }) }

private func instant(_ time: Int64?) -> JSON { .nullable(time.map(Instant.text)) }
