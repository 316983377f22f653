import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// Asks the members of streams groups for the descriptions of their topologies, and stores these (KIP-1331).
///
/// Kafka hands a description to a plugin. Here it is a tagged field of the group's `GroupKindValue`. So it is replicated
/// and loaded with its group, and deleted with it.
struct TopologyDescriptionManager {
    /// The time that a member has to send the description, before the next one is asked.
    static let backoff = Interval.seconds(30)

    let store: GroupStore

    /// Decides whether the response to an accepted heartbeat asks for the description.
    ///
    /// The first member of an empty group is always asked. An application may come back with other processors but the
    /// same topics, and nothing else would tell that the stored description is outdated.
    func solicit(in request: StreamsGroupHeartbeatRequest, now: CoordinatorTime) -> Bool {
        let name = request.group
        let group = store.modern(name)
        let isFirstMember = request.isJoining && group.members.count == 1
        let isDue = group.topologyDescription == nil && now.clock >= store.descriptionBackoffs[name] ?? .distantPast
        guard isFirstMember || isDue else { return false }
        store.descriptionBackoffs[name] = now.clock + Self.backoff
        return true
    }

    /// Handles StreamsGroupTopologyDescriptionUpdate.
    func update(
        _ request: StreamsGroupTopologyDescriptionUpdateRequest, effects: inout Effects<GroupMachine>
    ) -> StreamsGroupTopologyDescriptionUpdateResponse {
        let name = Name(request.groupId)
        let member = Name(request.memberId)
        guard let group = store.modernIfAny(name), let topology = group.topology else {
            return .init(refusing: store.absence(of: name, as: .streams))
        }
        guard group.members[member] != nil else { return .init(refusing: .unknownMember(member, of: name)) }
        guard request.topologyEpoch == topology.epoch else {
            let message = "Topology epoch \(request.topologyEpoch) is not the group's topology epoch \(topology.epoch)."
            return .init(refusing: MemberRefusal(code: .invalidRequest, message: message))
        }
        // A description that is too large still replaces the stored one, which is that of another application.
        let description = StoredTopologyDescription(request.topologyDescription)
        if description != group.topologyDescription {
            var value = group.kindValue
            value.topologyDescription = description?.bytes ?? []
            store.write(.kind(name, value), effects: &effects)
        }
        guard description != nil else {
            // The other members would send the same.
            store.descriptionBackoffs[name] = .distantFuture
            let message = "A topology description has at most \(StoredTopologyDescription.maximumBytes) bytes."
            return .init(refusing: MemberRefusal(code: .streamsTopologyDescriptionUpdateFailed, message: message))
        }
        return StreamsGroupTopologyDescriptionUpdateResponse()
    }
}
