import MartletBytes
import MartletKafkaMessages
import MartletQuotas

/// Counts each group against the budget, with its members, offsets and delivery states. The tables of a `GroupStore`
/// report each change to it, also while they load or revert.
typealias GroupLedger = StateLedger<Name>

/// Estimates of memory in bytes, without the texts that clients choose. They include the unused half of dictionaries.
enum GroupSizes {
    /// It includes the lag history from the start, since no budget refuses a sample.
    static let group = 2_560
    static let member = 640
    /// A member id that was handed out, with its deadline.
    static let pendingMember = 256
    /// A topic in a subscription, or a tag of a client.
    static let listEntry = 16
    /// The dictionary of a topic in the offsets or in an assignment.
    static let topic = 192
    static let assignedPartition = 96
    static let offset = 128
    /// An offset in an open transaction, with its indexes.
    static let pendingOffset = 640
    /// A share group's state of one partition. The limits of share groups bound what its records in flight add.
    static let deliveryState = 1_024
}

extension Name {
    var byteCount: Int { text.utf8.count }
}

extension Set<Name> {
    var byteCount: Int { reduce(0) { $0 + GroupSizes.listEntry + $1.byteCount } }
}

extension Group {
    /// The memory of the group and its members.
    func byteCount(named name: Name) -> Int {
        // The tables of groups and of offsets each have the name.
        let fixed = GroupSizes.group + 2 * name.byteCount
        switch self {
        case .classic(let group): return fixed + group.byteCount
        case .modern(let group): return fixed + group.byteCount
        }
    }
}

extension [ClassicProtocol] {
    /// The metadata counts twice, because the group also keeps the topics that it has read from there.
    var byteCount: Int { reduce(0) { $0 + GroupSizes.topic + $1.name.byteCount + 2 * $1.metadata.count } }
}

extension ClassicMember {
    var byteCount: Int {
        let ids = id.byteCount + (instanceID?.byteCount ?? 0) + clientID.utf8.count
        return GroupSizes.member + ids + protocolType.byteCount + protocols.byteCount + assignment.count
    }
}

extension ModernMember {
    var byteCount: Int { GroupSizes.member + id.byteCount + metadata.byteCount + current.byteCount }
}

extension ModernMember.Metadata {
    var byteCount: Int {
        let names = [instanceID, rackID, clientID, pattern, assignor].reduce(0) { $0 + ($1?.byteCount ?? 0) }
        return names + topics.byteCount + (classic?.protocols.byteCount ?? 0) + (streams?.byteCount ?? 0)
    }
}

extension StreamsProcess {
    fileprivate var byteCount: Int {
        let tagBytes = tags.reduce(0) { $0 + 2 * GroupSizes.listEntry + $1.key.utf8.count + $1.value.utf8.count }
        return id.utf8.count + (host?.utf8.count ?? 0) + tagBytes
    }
}

extension CurrentAssignment {
    /// It stands for the member's target too, which has about the same size.
    fileprivate var byteCount: Int {
        assigned.count * GroupSizes.topic + assigned.partitionCount * GroupSizes.assignedPartition
    }
}

extension CommittedOffset {
    var byteCount: Int { GroupSizes.offset + metadata.utf8.count }
}
