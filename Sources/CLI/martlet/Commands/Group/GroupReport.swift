import Admin
import ArgumentParsing
import Bytes
import KafkaClientCore
import Runtime

/// The state of a group: its members, and how far it has read each partition.
struct GroupReport: Equatable {
    /// A partition for which the group has committed an offset, or that is assigned to a member.
    struct Row: Equatable {
        let partition: TopicPartition
        /// The committed offset; nil if there is none.
        let committed: GroupOffset?
        /// The first offset of the log. Only known for partitions without a committed offset.
        let start: Int64?
        /// The offset that the next record gets; nil if unknown, for example because the topic was deleted.
        let end: Int64?
        /// The timestamp of the oldest unread record, in milliseconds since 1970; nil if there is none, or if it is
        /// unknown.
        let oldestUnread: Int64?
        let member: GroupDescription.Member?

        /// The number of unread records; nil if unknown. Below 0 if the committed offset is beyond the log's end,
        /// because the topic was deleted and created again.
        var lag: Int64? {
            guard let committed, let end else { return nil }
            let (lag, overflow) = end.subtractingReportingOverflow(committed.offset)
            return overflow ? nil : lag
        }

        /// The number of records in the log of a partition without a committed offset. How many of them the member
        /// reads depends on its `auto.offset.reset`, which brokers do not know.
        var uncommitted: Int64? {
            guard committed == nil, let start, let end else { return nil }
            let (count, overflow) = end.subtractingReportingOverflow(start)
            return overflow ? nil : max(0, count)
        }

        /// The age of the oldest unread record in milliseconds; 0 if there is none, nil if unknown.
        func lagMilliseconds(now: Int64) -> Int64? {
            guard let lag else { return nil }
            guard lag > 0 else { return 0 }
            return oldestUnread.map { max(0, now - $0) }
        }
    }

    let description: GroupDescription
    /// Ordered by topic and partition.
    let rows: [Row]
    /// The errors for partitions whose end is unknown.
    let unknownEnds: [TopicPartition: ClientError]
    /// The time of the report, in milliseconds since 1970.
    let now: Int64

    init(
        _ description: GroupDescription, committed: [TopicPartition: GroupOffset],
        starts: [TopicPartition: Int64], ends: [TopicPartition: Result<Int64, ClientError>],
        oldestUnread: [TopicPartition: Int64], now: Int64
    ) {
        self.description = description
        unknownEnds = ends.compactMapValues { if case .failure(let error) = $0 { error } else { nil } }
        self.now = now
        var readers: [TopicPartition: GroupDescription.Member] = [:]
        for member in description.members {
            for partition in member.assignment { readers[partition] = member }
        }
        rows = Set(committed.keys).union(readers.keys).sorted().map {
            Row(
                partition: $0, committed: committed[$0], start: starts[$0], end: try? ends[$0]?.get(),
                oldestUnread: oldestUnread[$0], member: readers[$0])
        }
    }

    /// The number of unread records in all partitions whose lag is known.
    var lag: Int64 {
        rows.reduce(0) { sum, row in
            let (sum, overflow) = sum.addingReportingOverflow(max(0, row.lag ?? 0))
            return overflow ? .max : sum
        }
    }

    /// The number of records in assigned partitions without a committed offset, as far as known.
    var uncommitted: Int64 {
        rows.reduce(0) { sum, row in
            let (sum, overflow) = sum.addingReportingOverflow(row.uncommitted ?? 0)
            return overflow ? .max : sum
        }
    }

    /// A text about the partitions that the lag does not include; nil if every partition has a committed offset.
    var uncommittedText: String? {
        let count = rows.count { $0.committed == nil }
        guard count > 0 else { return nil }
        return """
            \(counted(count, "partition")) \(count == 1 ? "is" : "are") read without a committed offset: \
            \(counted(uncommitted, "record")) to read if auto.offset.reset is earliest, none if it is latest
            """
    }

    /// Error messages about partitions whose end is unknown, one for each kind of error.
    var problems: [String] {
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
            return "group \(description.name.printable): the end of \(first)\(others) is not known: \(error)"
        }
    }

    /// The age of the oldest unread record in all partitions, in milliseconds; nil if unknown.
    var lagMilliseconds: Int64? { rows.compactMap { $0.lagMilliseconds(now: now) }.max() }
}

extension ClusterSession {
    /// Collects the report about a group.
    func examine(_ group: String, completion: @escaping (Result<GroupReport, ClientError>) -> Void) {
        client.admin.groups.describe(group) { result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let description):
                self.client.committedOffsets(of: group) { result in
                    switch result {
                    case .failure(let error): completion(.failure(error))
                    case .success(let committed): self.measure(description, committed) { completion(.success($0)) }
                    }
                }
            }
        }
    }

    /// Prints the errors in a report.
    ///
    /// - Returns: whether there were any errors.
    func reportProblems(of report: GroupReport) -> Bool {
        for problem in report.problems {
            terminal.writeError("\(terminal.errorStyle.red("error")): \(problem)\n")
        }
        return !report.problems.isEmpty
    }

    private func measure(
        _ description: GroupDescription, _ committed: [TopicPartition: GroupOffset],
        completion: @escaping (GroupReport) -> Void
    ) {
        let assigned = Set(description.members.flatMap(\.assignment))
        list(.latest, assigned.union(committed.keys)) { ends in
            self.list(.earliest, assigned.subtracting(committed.keys)) { starts in
                let unread = committed.mapValues(\.offset).filter { $0.value < (try? ends[$0.key]?.get()) ?? .min }
                self.client.admin.groups.recordTimes(at: unread) { times in
                    completion(
                        GroupReport(
                            description, committed: committed, starts: starts.compactMapValues { try? $0.get() },
                            ends: ends, oldestUnread: times, now: self.eventLoop.wallClockMs))
                }
            }
        }
    }

    private func list(
        _ position: StartPosition, _ partitions: Set<TopicPartition>,
        completion: @escaping ([TopicPartition: Result<Int64, ClientError>]) -> Void
    ) {
        let wanted = Dictionary(uniqueKeysWithValues: partitions.map { ($0, position) })
        client.listOffsets(wanted, waitsForPartitions: false) { results in
            completion(results.mapValues { $0.map(\.offset) })
        }
    }
}
