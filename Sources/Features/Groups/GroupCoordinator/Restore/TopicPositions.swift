public import MartletBytes
public import MartletCoordination
public import MartletKafkaMessages
import MartletKafkaProtocol
public import MartletMetadata
import MartletQuotas

/// Finds the positions of groups in one topic, by replaying a partition of `__consumer_offsets` from a backup.
public struct TopicPositions {
    private typealias Position = RestorePositionsRequest.RestoredPosition

    private let topic: TopicImage
    private var offsets = OffsetsTable(ledger: GroupLedger(budget: StateBudget(limit: .max)))
    private var shares: [Name: [Int32: SharePartitionValue]] = [:]

    /// - Parameter topic: as the backup has it.
    public init(in topic: TopicImage) { self.topic = topic }

    /// Whether a transaction without a marker has offsets in the topic.
    public var hasPendingOffsets: Bool { !offsets.pending.keys.isEmpty }

    /// Applies the next batch of the log.
    public mutating func load(_ records: [GroupRecord], as transaction: TransactionPart?) {
        if case .marker(let marker) = transaction { _ = offsets.apply(marker, in: .loaded) }
        for record in records {
            switch record {
            case .offset(let key, let value) where key.topic == topic.name:
                if case .records(let producer) = transaction, let value {
                    offsets.pending.add(value, for: PendingOffsets.Key(key), of: producer.id, in: .loaded)
                } else {
                    offsets.apply(key, value: value, in: .loaded)
                }
            case .sharePartition(let group, let partition, let value) where partition.topicID == topic.id:
                shares[group, default: [:]][partition.partition] = value
            default:
                break
            }
        }
    }

    /// One request for each group with a position, in any order. They lack the id of the new topic.
    ///
    /// - Throws: if a field is too long for its format.
    public func requests() throws(EncodeError) -> [RestorePositionsRequest] {
        var requests: [RestorePositionsRequest] = []
        for (group, topics) in offsets.groups {
            let current = topics[Name(topic.name), default: [:]].filter { !$0.value.isOfAnother(than: topic.id) }
            let values = current.mapValues {
                OffsetCommitValue(offset: $0.offset, leaderEpoch: $0.leaderEpoch, metadata: $0.metadata)
            }
            let positions = try Self.positions(of: values, version: 4)
            requests.append(RestorePositionsRequest(groupId: group.text, positions: positions))
        }
        for (group, states) in shares {
            let positions = try Self.positions(of: states, version: 0)
            requests.append(RestorePositionsRequest(groupId: group.text, isShareGroup: true, positions: positions))
        }
        return requests.filter { !$0.positions.isEmpty }
    }

    private static func positions<Value: KafkaMessage>(of values: [Int32: Value], version: Int16) throws(EncodeError)
        -> [Position]
    {
        var positions: [Position] = []
        for (partition, value) in values.sorted(by: { $0.key < $1.key }) {
            positions.append(Position(partition: partition, value: try value.stored(behind: version, version: version)))
        }
        return positions
    }
}
