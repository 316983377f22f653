import MartletBytes
import MartletClocks
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletPlainText
import MartletTextFormats

/// The state of a group: its members, and how far it has read each partition.
package struct GroupReport: Equatable {
    /// A partition for which the group has committed an offset, or that is assigned to a member.
    package struct Row: Equatable {
        package let partition: TopicPartition
        /// The committed offset; nil if there is none.
        package let committed: GroupOffset?
        /// The first offset of the log. Only known for partitions without a committed offset.
        package let start: Int64?
        /// The offset that the next record gets; nil if unknown, for example because the topic was deleted.
        package let end: Int64?
        /// The timestamp of the oldest unread record, in milliseconds since 1970; nil if there is none, or if it is
        /// unknown.
        let oldestUnread: Int64?
        /// Whether the lag is known to consist only of transaction markers and deleted records.
        package let isLagWithoutRecords: Bool
        package let member: GroupDescription.Member?
        /// In a share group, whose start offset takes the place of the committed one.
        package var share: ShareProgress?
        var skipped = SkippedOffsets()
        /// Only markers and aborted records lie behind this offset; nil if the leader does not say.
        var recordsEnd: Int64?

        /// The offsets up to the last unread record; nil if unknown. Below 0 if the committed offset is beyond the log's end,
        /// because the topic was deleted and created again.
        package var lag: Int64? {
            guard share == nil, let lag = lagToEnd, lag > 0 else { return lagToEnd }
            guard let committed, let end, let recordsEnd else { return lag }
            return lag - skipped.recordCount(from: max(committed.offset, recordsEnd), to: end)
        }

        /// The lag as Kafka's tools count it: up to the high watermark.
        package var lagToEnd: Int64? {
            guard share == nil, let committed, let end else { return share?.lag }
            let (lag, overflow) = end.subtractingReportingOverflow(committed.offset)
            return overflow ? nil : lag - skipped.skippedCount(from: committed.offset, to: end)
        }

        /// The number of records in the log of a partition without a committed offset. How many of them the member
        /// reads depends on its `auto.offset.reset`, which brokers do not know.
        package var uncommitted: Int64? {
            guard committed == nil, let start, let end else { return nil }
            return skipped.recordCount(from: start, to: min(recordsEnd ?? end, end))
        }

        /// The age of the oldest unread record in milliseconds; 0 if there is none, nil if unknown.
        package func lagMilliseconds(now: WallTime) -> Int64? {
            guard let lag else { return nil }
            guard lag > 0 else { return 0 }
            return oldestUnread.map { now.ageMs(of: $0) }
        }
    }

    package let description: GroupDescription
    /// Ordered by topic and partition.
    package let rows: [Row]
    /// The other partitions of the group's topics that have records. They have neither a committed offset nor a member.
    package let unassigned: [Row]
    /// The errors for partitions whose end is unknown.
    package let unknownEnds: [TopicPartition: ClientError]
    package fileprivate(set) var stuck: [StuckPartition] = []
    /// Why `stuck` may lack partitions.
    fileprivate var stuckProblem: ClientError?
    /// The time of the report.
    package let now: WallTime

    init(
        _ description: GroupDescription, committed: [TopicPartition: GroupOffset],
        starts: [TopicPartition: Int64], ends: [TopicPartition: Result<Int64, ClientError>],
        oldestUnread: [TopicPartition: Int64], withoutRecords: Set<TopicPartition> = [],
        shares: [TopicPartition: ShareProgress] = [:], skipped: SkippedOffsetsByPartition = .init(),
        recordsEnds: [TopicPartition: Int64] = [:], now: WallTime
    ) {
        self.description = description
        unknownEnds = ends.compactMapValues { if case .failure(let error) = $0 { error } else { nil } }
        self.now = now
        var readers: [TopicPartition: GroupDescription.Member] = [:]
        for member in description.members {
            for partition in member.assignment { readers[partition] = member }
        }
        func row(for partition: TopicPartition) -> Row {
            Row(
                partition: partition, committed: committed[partition], start: starts[partition],
                end: try? ends[partition]?.get(), oldestUnread: oldestUnread[partition],
                isLagWithoutRecords: withoutRecords.contains(partition),
                member: description.kind == .share ? nil : readers[partition], share: shares[partition],
                skipped: skipped[partition], recordsEnd: recordsEnds[partition])
        }
        let own = Set(committed.keys).union(readers.keys)
        rows = own.sorted().map(row)
        unassigned = Set(ends.keys).subtracting(own).sorted().map(row).filter { ($0.uncommitted ?? 0) > 0 }
    }

    /// The number of unread records in all partitions whose lag is known.
    package var lag: Int64 { Self.lag(of: rows) }

    /// Whether `lag` includes every partition in which the group has a position.
    package var isLagComplete: Bool { !rows.contains { $0.committed != nil && $0.lag == nil } }

    /// The partitions in which records wait, or may wait.
    package var waitingRows: [Row] { rows.filter { ($0.lag ?? 0) > 0 && !$0.isLagWithoutRecords } }

    /// The lag of `waitingRows`.
    package var waitingCount: Int64 { Self.lag(of: waitingRows) }

    private static func lag(of rows: [Row]) -> Int64 {
        rows.reduce(0) { sum, row in
            let (sum, overflow) = sum.addingReportingOverflow(max(0, row.lag ?? 0))
            return overflow ? .max : sum
        }
    }

    /// The number of records in partitions without a committed offset, assigned or not, as far as known.
    package var uncommitted: Int64 {
        (rows + unassigned).reduce(0) { sum, row in
            let (sum, overflow) = sum.addingReportingOverflow(row.uncommitted ?? 0)
            return overflow ? .max : sum
        }
    }

    /// Error messages about all that could not be found out.
    package var problems: [String] {
        guard unknownEnds.isEmpty, let stuckProblem else { return problemsOfEnds }
        return ["group \(description.name.onOneLine): it is not known whether it is stuck: \(stuckProblem)"]
    }

    /// One for each kind of error.
    private var problemsOfEnds: [String] {
        var byCode: [(code: ClientError.Code, partitions: [TopicPartition])] = []
        for partition in unknownEnds.keys.sorted() {
            guard let code = unknownEnds[partition]?.code else { continue }
            if let index = byCode.firstIndex(where: { $0.code == code }) {
                byCode[index].partitions.append(partition)
            } else {
                byCode.append((code, [partition]))
            }
        }
        return byCode.compactMap { _, partitions in
            guard let first = partitions.first, let error = unknownEnds[first] else { return nil }
            let others = partitions.count > 1 ? " and \(counted(partitions.count - 1, "other partition"))" : ""
            return "group \(description.name.onOneLine): the end of \(first)\(others) is not known: \(error)"
        }
    }

    /// The age of the oldest unread record in all partitions, in milliseconds; nil if unknown.
    package var lagMilliseconds: Int64? { rows.compactMap { $0.lagMilliseconds(now: now) }.max() }
}

extension GroupAdmin {
    /// Gathers what the report about a group is computed from.
    package func report(on group: String, completion: @escaping AdminCompletion<GroupReport>) {
        let described = orFail(completion) { (description: GroupDescription) in
            guard description.protocolType != GroupLock.protocolType else {
                return measure(description, committed: [:]) { completion(.success($0)) }
            }
            guard description.kind != .share else {
                let found = orFail(completion) { (shares: [TopicPartition: ShareProgress]) in
                    let starts = shares.mapValues { GroupOffset(.unverified(offset: $0.start)) }
                    addDetails(to: shares, of: group) { shares in
                        measure(description, committed: starts, shares: shares) { completion(.success($0)) }
                    }
                }
                return progress(ofShareGroup: group, completion: found)
            }
            client.committedOffsets(
                of: group,
                completion: orFail(completion) { committed in
                    measure(description, committed: committed) { addStuckPartitions(to: $0, completion: completion) }
                })
        }
        describe(group, completion: described)
    }

    private func addStuckPartitions(to report: GroupReport, completion: @escaping AdminCompletion<GroupReport>) {
        guard !report.waitingRows.isEmpty else { return completion(.success(report)) }
        let group = report.description
        findStuckPartitions(of: [(name: group.name, coordinator: group.coordinator)]) { found in
            var report = report
            report.stuck = found.partitions[Name(group.name)] ?? []
            report.stuckProblem = found.problems[Name(group.name)]
            completion(.success(report))
        }
    }

    /// Adds what has to be read from the topics of a share group.
    private func addDetails(
        to shares: [TopicPartition: ShareProgress], of group: String,
        completion: @escaping ([TopicPartition: ShareProgress]) -> Void
    ) {
        readBlockedKeys(in: shares) { shares in
            readJobsInFlight(in: shares) { addRetentionWarnings(to: $0, of: group, completion: completion) }
        }
    }

    private func measure(
        _ description: GroupDescription, committed: [TopicPartition: GroupOffset],
        shares: [TopicPartition: ShareProgress] = [:],
        completion: @escaping (GroupReport) -> Void
    ) {
        let assigned = Set(description.members.flatMap(\.assignment))
        var positions = committed.mapValues(\.offset)
        for (partition, progress) in shares {
            if let deferral = progress.details?.deferral { positions[partition] = deferral.lagStart }
        }
        surveyLogs(inTopicsOf: assigned.union(committed.keys), from: positions) { logs in
            completion(
                GroupReport(
                    description, committed: committed, starts: logs.starts, ends: logs.ends,
                    oldestUnread: logs.times.timestamps, withoutRecords: logs.times.withoutRecords, shares: shares,
                    skipped: client.metadata.skippedOffsets(of: logs.ends.keys), recordsEnds: logs.recordsEnds,
                    now: client.loop.wallTime))
        }
    }
}

extension GroupReport: JSONRepresentable {
    package var json: JSON {
        let group = description
        func encode(_ row: Row) -> JSON {
            JSON(members: [
                "topic": .string(row.partition.topic), "partition": .integer(row.partition.partition),
                "committed": .nullable(row.committed?.offset), "end": .nullable(row.end), "lag": .nullable(row.lag),
                "uncommitted": .nullable(row.uncommitted), "lagSeconds": seconds(row.lagMilliseconds(now: now)),
                "member": .nullable(row.member?.id), "metadata": .nullable(row.committed?.metadata),
                "share": row.share?.json,
            ])
        }
        return JSON(members: [
            "group": .string(group.name), "state": .string(group.state), "type": .string(group.kind.rawValue),
            "protocolType": .string(group.protocolType), "assignor": .string(group.assignor),
            "epoch": .nullable(group.epoch), "coordinator": .integer(group.coordinator),
            "lag": isLagComplete ? .integer(lag) : .null,
            "lagSeconds": seconds(lagMilliseconds), "uncommitted": .integer(uncommitted),
            "members": .array(group.members.map(\.json)), "partitions": .array(rows.map(encode)),
            "unassigned": unassigned.isEmpty ? nil : .array(unassigned.map(encode)),
            "stuck": stuck.isEmpty ? nil : .array(stuck.map(\.json)),
            "problems": problems.isEmpty ? nil : .strings(problems),
        ])
    }
}

/// Milliseconds as seconds with three decimals.
private func seconds(_ milliseconds: Int64?) -> JSON {
    guard let milliseconds else { return .null }
    let fraction = "\(milliseconds % 1_000 + 1_000)".dropFirst()
    return .number("\(milliseconds / 1_000).\(fraction)")
}
