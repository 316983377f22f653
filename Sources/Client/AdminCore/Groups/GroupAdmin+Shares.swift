import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTextFormats

/// How far a share group is in one partition. Counts are of offsets.
package struct ShareProgress: Equatable, Sendable {
    package struct Lock: Equatable, Sendable {
        package let member: String
        package let offsets: ClosedRange<Int64>
        /// 1 for the first delivery.
        package let attempt: Int
        /// Until the lock ends.
        package let remainingMs: Int64
    }

    /// A key whose records wait for one of them, in a group with an order.
    package struct BlockedKey: Equatable, Sendable {
        /// The record that blocks the key.
        package let offset: Int64
        package let reason: BlockedKeyReason
        /// How many records wait behind it.
        package let waiting: Int64
        /// Brokers know only a key's hash. `GroupAdmin.report` reads some of the keys, if the user may.
        package var key: [UInt8]?
    }

    /// The records that wait for their time, or for their turn in their key.
    package struct Deferral: Equatable, Sendable {
        package let scheduled: Int64
        /// In milliseconds since 1970; nil if nothing is scheduled.
        package let nextDueTime: Int64?
        /// The first record that waits for a worker.
        let lagStart: Int64
        package let blockedKeyCount: Int
        /// All with a dead record, and then some of the others.
        package var blockedKeys: [BlockedKey]
    }

    /// The offsets that the group has finished after it began or was reset, and before its next reset.
    package struct Pass: Equatable, Sendable {
        /// When it began, in milliseconds since 1970.
        package let originTimestamp: Int64
        package let offsets: Range<Int64>
        /// Whether the log may have removed some of the records before the group had finished them.
        package let mayHaveGaps: Bool

        fileprivate init(_ pass: DescribeShareGroupOffsetsResponse.Pass) {
            originTimestamp = pass.originTimestamp
            offsets = pass.startOffset..<max(pass.startOffset, pass.endOffset)
            mayHaveGaps = pass.mayHaveGaps
        }
    }

    /// What only Martlet reports.
    package struct Details: Equatable, Sendable {
        package let locks: [Lock]
        /// They were released, and wait for another delivery.
        package let retrying: Int64
        /// They wait for their dead letters.
        package let dying: Int64
        /// All that were ever rejected or delivered too often.
        package let dead: Int64
        /// Why dead letters cannot be written.
        package let problem: String?
        /// By how many offsets the group went back since its last reset, because the log had lost records.
        package let rewound: Int64
        /// The log has deleted them before they were finished, since the group's last reset.
        package let deleted: Int64
        /// Why a group with an order or with delays cannot go on.
        package let deliveryProblem: String?
        package var deferral: Deferral?
        /// The offset at which the group began, or to which it was last reset; -1 if the broker does not say.
        package let originOffset: Int64
        /// When that was, in milliseconds since 1970; -1 likewise.
        package let originTimestamp: Int64
        /// The present pass and the last ones before it, the oldest first.
        package var passes: [Pass] = []
        /// The age in milliseconds at which a rule for topics ends a queue's wait for its group; nil if none does.
        var longestWaitMs: Int64?
        /// The records in the log that the group has passed over, because it began at the end and nobody had chosen that.
        package var skipped: Int64 = 0
        /// Some of the records in `locks`. `GroupAdmin.report` adds them.
        package var jobs: [Job] = []

        package var inFlight: Int64 { locks.sum { $0.offsets.upperBound &- $0.offsets.lowerBound &+ 1 } }
    }

    /// No unfinished record comes before it.
    package let start: Int64
    /// All unfinished records, apart from scheduled ones; nil if that is not known.
    let lag: Int64?
    package var details: Details?
    /// Why retention may soon delete unfinished records. `GroupAdmin.addRetentionWarnings` sets it.
    package var retentionWarning: String?

    /// Whether any record is known to wait for a worker, for its time, or behind a dead record.
    package var hasUnfinishedRecords: Bool { (lag ?? 0) > 0 || details?.deferral != nil }

    /// The records that were never delivered.
    package var waiting: Int64? {
        details.flatMap { details in lag.map { $0 &- details.inFlight &- details.retrying &- details.dying } }
    }
}

extension ShareProgress: JSONRepresentable {
    package var json: JSON {
        let locks = (details?.locks ?? []).map {
            JSON(members: [
                "member": .string($0.member), "first": .integer($0.offsets.lowerBound),
                "last": .integer($0.offsets.upperBound),
            ])
        }
        let deferral = details?.deferral
        return JSON(members: [
            "waiting": .nullable(waiting), "inFlight": .nullable(details?.inFlight),
            "retrying": .nullable(details?.retrying), "dead": .nullable(details?.dead),
            "pendingDeadLetters": .nullable(details?.dying), "problem": .nullable(details?.problem),
            "rewound": .nullable(details?.rewound), "locks": .array(locks),
            "deleted": .nullable(details?.deleted), "deliveryProblem": .nullable(details?.deliveryProblem),
            "scheduled": .integer(deferral?.scheduled ?? 0), "nextDueTime": .nullable(deferral?.nextDueTime),
            "blockedKeyCount": .integer(deferral?.blockedKeyCount ?? 0),
            "blockedKeys": .array(deferral?.blockedKeys.map(\.json) ?? []),
            "jobs": .array(details?.jobs.map(\.json) ?? []), "retentionWarning": .nullable(retentionWarning),
            "skipped": .nullable(details?.skipped),
        ])
    }
}

extension ShareProgress.BlockedKey: JSONRepresentable {
    package var json: JSON {
        let text = key.map { String(decoding: $0, as: UTF8.self) }
        return JSON(members: [
            "offset": .integer(offset), "reason": .string("\(reason)"), "waiting": .integer(waiting),
            "key": .nullable(text),
        ])
    }
}

/// The positions of a share group. It has none in the partitions that are missing from both properties.
package struct SharePositions {
    package let progress: [TopicPartition: ShareProgress]
    /// They are listed with an error or without an offset. Kafka reports -1 and no error if it cannot read a state.
    package let unknownPartitions: Set<TopicPartition>

    init(_ group: DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup) {
        let listed = group.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0.partitionIndex) }
        }
        progress = group.progress
        unknownPartitions = Set(listed).subtracting(progress.keys)
    }
}

extension GroupAdmin {
    /// Of the partitions in which the group is known to have a position.
    package func progress(
        ofShareGroup group: String, completion: @escaping AdminCompletion<[TopicPartition: ShareProgress]>
    ) {
        sharePositions(of: group) { completion($0.map(\.progress)) }
    }

    /// Tells unknown positions from those that the group does not have.
    package func sharePositions(of group: String, completion: @escaping AdminCompletion<SharePositions>) {
        let request = DescribeShareGroupOffsetsRequest([group], includesDetails: true)
        client.sendToCoordinator(
            of: .group(group), request, refusal: { $0.groups.first?.errorCode ?? .none }
        ) { result in
            completion(
                result.flatMap { response in
                    guard let row = response.groups.first else { return .failure(.leftOut(group)) }
                    return row.errorCode == .none
                        ? .success(SharePositions(row))
                        : .failure(
                            ClientError(
                                row.errorCode, row.errorMessage, doing: "reading the offsets of share group \(group)"))
                })
        }
    }

    /// The committed offsets, or the start offsets of a share group.
    func positions(
        of group: String, isShared: Bool, completion: @escaping AdminCompletion<[TopicPartition: GroupOffset]>
    ) {
        guard isShared else { return client.committedOffsets(of: group, completion: completion) }
        progress(ofShareGroup: group) {
            completion($0.map { $0.mapValues { GroupOffset(.unverified(offset: $0.start)) } })
        }
    }

    /// Reads those of a name's own settings that concern share groups. The group need not exist.
    package func shareSettings(of group: String, completion: @escaping AdminCompletion<[String: String]>) {
        let described = orFail(completion) { (settings: [DescribedSetting]) in
            var values: [String: String] = [:]
            for setting in settings where setting.isOwn(of: .group(group)) && isShareGroupSetting(setting.name) {
                values[setting.name] = setting.value
            }
            completion(.success(values))
        }
        client.admin.settings.describe(of: [.group(group)]) { described($0[0]) }
    }

    /// Sets the start offsets of a share group that is not in use. -1 deletes a position.
    ///
    /// - Parameters:
    ///   - keepsPositions: whether only missing positions are set. The group may then be in use.
    ///   - onDoubt: is called when an attempt has got no response. It may still take effect, even after a retry has succeeded.
    package func setStartOffsets(
        of group: String, to offsets: [TopicPartition: Int64], keepsPositions: Bool = false,
        onDoubt: @escaping () -> Void = {},
        completion: @escaping AdminCompletion<PartitionOutcomes>
    ) {
        var request = AlterShareGroupOffsetsRequest()
        request.groupId = group
        request.keepsPositions = keepsPositions
        request.topics = Dictionary(grouping: offsets, by: \.key.topic).map { name, entries in
            var topic = AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic()
            topic.topicName = name
            topic.partitions = entries.map {
                AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestPartition(
                    partitionIndex: $0.key.partition, startOffset: $0.value)
            }
            return topic
        }
        let what = "setting offsets of share group \(group)"
        let received = orFail(completion) { (response: AlterShareGroupOffsetsResponse) in
            guard response.errorCode == .none else {
                return completion(.failure(ClientError(response.errorCode, response.errorMessage, doing: what)))
            }
            let rows = response.responses.flatMap { topic in
                topic.partitions.map {
                    PartitionOutcomes.Row(
                        topic: topic.topicName, partition: $0.partitionIndex, errorCode: $0.errorCode,
                        errorMessage: $0.errorCode == .policyViolation ? $0.errorMessage : nil)
                }
            }
            let outcomes = PartitionOutcomes(requested: offsets.keys, rows: rows) { _ in what }
            completion(.success(outcomes))
        }
        let reportDoubt = { (attempt: Result<AlterShareGroupOffsetsResponse, ClientError>) in
            if case .failure(let error) = attempt, error.isInDoubt { onDoubt() }
        }
        client.sendToCoordinator(of: .group(group), request, refusal: { $0.errorCode }, willRetry: reportDoubt) {
            last in
            reportDoubt(last)
            received(last)
        }
    }
}

extension DescribeShareGroupOffsetsRequest {
    init(_ names: [String], includesDetails: Bool) {
        self.init()
        includeDetails = includesDetails
        groups = names.map {
            DescribeShareGroupOffsetsRequestGroup(groupId: $0, topics: nil)
        }
    }
}

extension DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup {
    var progress: [TopicPartition: ShareProgress] {
        var found: [TopicPartition: ShareProgress] = [:]
        for topic in topics {
            for row in topic.partitions where row.errorCode == .none && row.startOffset >= 0 {
                let details = row.details.map {
                    ShareProgress.Details(
                        locks: $0.holders.map(ShareProgress.Lock.init),
                        retrying: $0.retryCount, dying: $0.archivingCount, dead: $0.deadCount,
                        problem: $0.deadLetterProblem, rewound: $0.rewoundCount, deleted: $0.deletedCount,
                        deliveryProblem: $0.deliveryProblem, deferral: $0.deferral.map(ShareProgress.Deferral.init),
                        originOffset: $0.originOffset, originTimestamp: $0.originTimestamp,
                        passes: $0.passes.map(ShareProgress.Pass.init),
                        longestWaitMs: $0.longestWaitMs < 0 ? nil : $0.longestWaitMs, skipped: $0.skippedCount)
                }
                found[TopicPartition(topic: topic.topicName, partition: row.partitionIndex)] = ShareProgress(
                    start: row.startOffset, lag: row.lag < 0 ? nil : row.lag &- row.trailingCount, details: details)
            }
        }
        return found
    }
}

extension ShareProgress.Lock {
    fileprivate init(_ holder: DescribeShareGroupOffsetsResponse.Holder) {
        member = holder.memberId
        offsets = holder.firstOffset...max(holder.firstOffset, holder.lastOffset)
        attempt = Int(holder.deliveryCount)
        remainingMs = max(holder.remainingMs, 0)
    }
}

extension ShareProgress.Deferral {
    fileprivate init(_ described: DescribeShareGroupOffsetsResponse.Deferral) {
        scheduled = described.scheduledCount
        nextDueTime = described.nextDueTime < 0 ? nil : described.nextDueTime
        lagStart = described.lagStartOffset
        blockedKeyCount = Int(described.blockedKeyCount)
        blockedKeys = described.blockedKeys.compactMap { row in
            guard let reason = BlockedKeyReason(rawValue: row.reason), 0..<Int64.max ~= row.offset else { return nil }
            return ShareProgress.BlockedKey(offset: row.offset, reason: reason, waiting: row.waitingCount)
        }
    }
}
