import BrokerCore
import Bytes
import Controller
import Coordination
import GroupCoordinator
import GroupService
import KafkaMessages
import KafkaProtocol
import MartletConfiguration
import Metadata
import Mirroring
import Runtime

/// Commits the offsets that groups have at the source of a mirror, with the coordinators of this broker.
final class OffsetCommitter {
    typealias Offset = ManageMirrorsRequest.SourceOffset

    private static let reasons: [ErrorCode: String] = [
        .unknownMemberId: "it has members here", .offsetOutOfRange: "it is further here than at the source",
    ]

    private let coordinators: GroupManager
    private let view: ClusterView
    /// By mirror.
    private var ledgers: [String: OffsetLedgers] = [:]

    init(_ coordinators: GroupManager, _ view: ClusterView) { (self.coordinators, self.view) = (coordinators, view) }

    private var now: Int64 { coordinators.writer.loop.nowMs }

    func keep(only mirrors: some Collection<String>) { ledgers = ledgers.filter { mirrors.contains($0.key) } }

    /// The response has an error if trying again may help, and a remark for each group that is left as it is.
    ///
    /// - Parameters:
    ///   - offsets: all those of some groups of the mirror that this broker coordinates.
    ///   - endsRound: whether these are the last groups of their round.
    func commit(
        _ offsets: [Offset], of mirror: String, endsRound: Bool, then: @escaping (ManageMirrorsResponse) -> Void
    ) {
        let byGroup = Dictionary(grouping: offsets, by: \.group)
        let groups = byGroup.keys.sorted()
        ledgers[mirror, default: OffsetLedgers()].receive(groups, endsRound: endsRound)
        let gathered = ResultCollector<ErrorCode>(count: groups.count) { errors in
            let failed = zip(groups, errors).filter { $1 != .none }
            var response = ManageMirrorsResponse(
                failed.first { $1.isRetriable }.map { ControllerError($1, "group \($0): \($1)") })
            var status = MirrorStatus()
            status.remarks = failed.filter { !$1.isRetriable }.map { group, error in
                "the offsets of group \(group) are not mirrored: "
                    + (OffsetCommitter.reasons[error] ?? "\(error)")
            }
            response.mirrors = [status]
            then(response)
        }
        for (place, group) in groups.enumerated() {
            commit(byGroup[group] ?? [], for: group, of: mirror) { gathered.put($0, at: place) }
        }
    }

    private func commit(_ offsets: [Offset], for group: String, of mirror: String, then: @escaping (ErrorCode) -> Void)
    {
        var fetch = OffsetFetchRequest.OffsetFetchRequestGroup()
        (fetch.groupId, fetch.topics) = (group, nil)
        coordinators.call(group, .fetchOffsets(fetch, requiresStable: false)) { [self] outcome in
            guard case .success(.fetchOffsets(let row)) = outcome else { return then(.coordinatorNotAvailable) }
            guard row.errorCode == .none else { return then(row.errorCode) }
            var present: [TopicPartition: Int64] = [:]
            for topic in row.topics {
                for each in topic.partitions {
                    present[TopicPartition(topic: topic.name, partition: each.partitionIndex)] = each.committedOffset
                }
            }
            let ledger = ledgers[mirror]?[group] ?? OffsetLedger()
            let minutes = view.liveSettings[.offsetsRetentionMinutes]
            let due = offsets.filter { offset in
                view.image.topics[offset.topic]?.partitions.indices.contains(Int(offset.partition)) == true
                    && ledger.isDue(
                        offset.offset, in: offset.place, present: present[offset.place],
                        renewalMs: Int64(minutes) * 60_000 / 4, now: now)
            }
            let moved = Set(due.map(\.place))
            let isAhead = offsets.contains { !moved.contains($0.place) && present[$0.place] ?? .min > $0.offset }
            let finish = { (error: ErrorCode) in then(error == .none && isAhead ? .offsetOutOfRange : error) }
            if due.isEmpty { finish(.none) } else { write(due, for: group, of: mirror, then: finish) }
        }
    }

    /// A coordinator refuses offsets from outside while the group has a member. The source's leader epochs mean nothing here, and
    /// would make Java's consumer wait for an epoch that never comes, so they are left out.
    private func write(_ offsets: [Offset], for group: String, of mirror: String, then: @escaping (ErrorCode) -> Void) {
        var request = OffsetCommitRequest()
        request.groupId = group
        request.topics = Dictionary(grouping: offsets, by: \.topic).map { name, offsets in
            var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
            topic.name = name
            topic.partitions = offsets.map { offset in
                var row = OffsetCommitRequest.OffsetCommitRequestPartition()
                (row.partitionIndex, row.committedOffset, row.committedMetadata) = (
                    offset.partition, offset.offset, offset.metadata
                )
                return row
            }
            return topic
        }
        let client = GroupClient(version: 9, clientID: "martlet-mirror-\(mirror)", host: "")
        coordinators.call(group, .commitOffsets(request, client)) { [self] outcome in
            guard case .success(.commitOffsets(let response)) = outcome else { return then(.coordinatorNotAvailable) }
            if let error = response.topics.flatMap(\.partitions).first(where: { $0.errorCode != .none }) {
                return then(error.errorCode)
            }
            for offset in offsets {
                ledgers[mirror, default: OffsetLedgers()][group].committed(
                    offset.offset, in: offset.place, now: now)
            }
            then(.none)
        }
    }
}

extension ManageMirrorsRequest.SourceOffset {
    fileprivate var place: TopicPartition { TopicPartition(topic: topic, partition: partition) }
}
