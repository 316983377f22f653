import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTextFormats

/// The two ways in which a group keeps its position.
package enum GroupType: String, CaseIterable, Sendable {
    /// It commits offsets. Classic groups and streams groups do so too.
    case consumer
    /// It has a start offset in each partition.
    case share
}

/// The new offsets of a group.
package struct ResetPlan: Equatable {
    package let group: String
    package let type: GroupType
    package let moves: [OffsetMove]

    package init(group: String, type: GroupType, moves: [OffsetMove]) {
        self.group = group
        self.type = type
        self.moves = moves
    }
}

/// The position to which a group's offsets are moved.
package enum OffsetTarget: Equatable {
    case earliest
    case latest
    /// The group's present offset, or the end of the partition if it has none.
    case current
    case offset(Int64)
    /// This many records from the group's present offset; backwards if the number is negative. If the log has lost records
    /// before that offset, they count from the truncation.
    case shift(Int64)
    /// The first record at or after this time, in milliseconds since 1970.
    case time(Int64)
    /// The offsets in a file.
    case listed([TopicPartition: Int64])
}

/// The offsets of a partition that determine where a group's offset can be moved.
package struct OffsetBounds: Equatable {
    let committedPosition: LogPosition?
    package let earliest: Int64
    package let latest: Int64
    /// The offset that was found for a time.
    var atTime: Int64?
    /// Where the group would go on, if the log has lost records before `committed`. It is looked up only for a shift.
    var truncatedAt: Int64?
    var skipped = SkippedOffsets()

    package var committed: Int64? { committedPosition?.offset }
}

/// Why an offset cannot be moved.
package enum OffsetPlanError: Error, Equatable, CustomStringConvertible {
    /// The members would overwrite the new offsets.
    case groupInUse(GroupDescription)
    /// The group is not of the type that the caller has required.
    case otherType(group: String, GroupType)
    case nothingToShift(TopicPartition)
    /// No partitions are named, and the group has no offsets.
    case noOffsets(group: String)
    /// The target is a list without offsets.
    case emptyList(group: String)
    case unknownPartition(TopicPartition)

    package var description: String {
        switch self {
        case .groupInUse(let group): "group \(group.name) is in use"
        case .otherType(let group, let type): "group \(group) is a \(type.rawValue) group"
        case .nothingToShift(let partition): "the group has no offset in \(partition) that could be shifted"
        case .noOffsets(let group): "group \(group) has no offsets"
        case .emptyList(let group): "the file has no line for group \(group)"
        case .unknownPartition(let partition): "topic \(partition.topic) has no partition \(partition.partition)"
        }
    }
}

/// The change of a group's offset in one partition.
package struct OffsetMove: Equatable {
    package let partition: TopicPartition
    package let from: Int64?
    package let to: Int64
    /// The requested offset, if it is outside of the log. `to` is then the nearer end of the log.
    var wanted: Int64?
    /// Whether the target is a time that no record has reached. `to` is then the end of the log.
    package var isAfterLastRecord = false
    /// The committed position, if the group is to stay there. A new lookup would hide a truncation since that commit.
    var keptPosition: LogPosition?
    /// For a trim: how many offsets between `from` and `to` a restore has left empty.
    package var skippedCount: Int64 = 0

    /// Tells that the requested offset is outside of the log; nil if it is inside.
    package var note: String? {
        wanted.map { "\($0) is \($0 < to ? "before the start" : "past the end") of the log" }
    }
}

extension OffsetMove {
    package init(_ partition: TopicPartition, to offset: Int64) {
        self.init(partition: partition, from: nil, to: offset)
    }
}

extension OffsetTarget {
    /// Returns the new offset in a partition. An offset outside of the log is replaced by its nearer end.
    func destination(_ partition: TopicPartition, _ bounds: OffsetBounds) throws(OffsetPlanError) -> Int64 {
        let wanted = try wanted(partition, bounds)
        return self == .current ? wanted : bounds.clamp(wanted)
    }

    private func wanted(_ partition: TopicPartition, _ bounds: OffsetBounds) throws(OffsetPlanError) -> Int64 {
        switch self {
        case .earliest: return bounds.earliest
        case .latest: return bounds.latest
        case .current: return bounds.committed ?? bounds.latest
        case .offset(let offset): return offset
        case .shift(let distance):
            guard let committed = bounds.committed else { throw .nothingToShift(partition) }
            return bounds.skipped.offset(shifting: bounds.truncatedAt ?? committed, by: distance)
        case .time: return bounds.atTime ?? bounds.latest
        case .listed(let offsets): return offsets[partition] ?? bounds.committed ?? bounds.latest
        }
    }

    /// The changes in several partitions, ordered by partition.
    package func plan(_ bounds: [TopicPartition: OffsetBounds]) throws(OffsetPlanError) -> [OffsetMove] {
        var moves: [OffsetMove] = []
        for (partition, known) in bounds.sorted(by: { $0.key < $1.key }) {
            let wanted = try wanted(partition, known)
            let to = try destination(partition, known)
            let keepsPosition = self == .current && to == known.committed
            moves.append(
                OffsetMove(
                    partition: partition, from: known.committed, to: to, wanted: wanted == to ? nil : wanted,
                    isAfterLastRecord: known.atTime == known.latest,
                    keptPosition: keepsPosition ? known.committedPosition : nil))
        }
        return moves
    }
}

extension OffsetBounds {
    fileprivate func clamp(_ offset: Int64) -> Int64 { min(max(offset, earliest), max(latest, earliest)) }
}

extension OffsetMove: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "topic": .string(partition.topic), "partition": .integer(partition.partition), "from": .nullable(from),
            "to": .integer(to), "wanted": wanted.map { .integer($0) },
            "skipped": skippedCount > 0 ? .integer(skippedCount) : nil,
        ])
    }
}

extension GroupAdmin {
    package typealias OffsetPlan = Result<ResetPlan, OffsetPlanError>

    /// Computes new offsets for a group, and changes nothing.
    ///
    /// - Parameters:
    ///   - requiredType: nil accepts both. A group that does not exist gets this type.
    ///   - topics: if empty, all partitions for which the group or the target has an offset.
    ///   - onMissingGroup: is called first if there is no such group. Setting the offsets creates it, with this type.
    package func planReset(
        of group: String, requiredType: GroupType? = nil, in topics: [PartitionSelection], to target: OffsetTarget,
        onMissingGroup: @escaping (GroupType) -> Void = { _ in }, completion: @escaping AdminCompletion<OffsetPlan>
    ) {
        func plan(as type: GroupType, existing: GroupDescription?) {
            guard type == requiredType ?? type else {
                return completion(.success(.failure(.otherType(group: group, type))))
            }
            if let existing, !existing.members.isEmpty { return completion(.success(.failure(.groupInUse(existing)))) }
            if existing == nil { onMissingGroup(type) }
            let planned = orFail(completion) { (moves: PlannedMoves) in
                completion(.success(moves.map { ResetPlan(group: group, type: type, moves: $0) }))
            }
            self.plan(group, isShared: type == .share, in: topics, to: target, completion: planned)
        }
        let reservationRead = orFail(completion) { (isReserved: Bool) in
            plan(as: isReserved ? .share : requiredType ?? .consumer, existing: nil)
        }
        let found = orFail(completion) { (existing: GroupDescription?) in
            guard let existing else { return isReservedForShareGroup(group, completion: reservationRead) }
            plan(as: existing.kind == .share ? .share : .consumer, existing: existing)
        }
        find(group, completion: found)
    }

    /// Finds out whether a name has settings of a share group.
    ///
    /// The result is false if the broker does not tell the user, or has no settings of groups. Martlet's coordinator then
    /// still refuses to create a consumer group under a reserved name.
    private func isReservedForShareGroup(_ name: String, completion: @escaping AdminCompletion<Bool>) {
        shareSettings(of: name) { result in
            guard case .failure(let error) = result, case .broker(let code) = error.code, !code.isRetriable else {
                return completion(result.map { !$0.isEmpty })
            }
            completion(.success(false))
        }
    }

    /// Sets the offsets that `planReset` has computed. Those of a consumer group get their leader epochs in the present logs,
    /// unless a move keeps its position.
    ///
    /// - Parameter completion: gets an error for each partition whose change has failed or is in doubt, sorted by partition.
    package func reset(by plan: ResetPlan, completion: @escaping AdminCompletion<[ClientError]>) {
        let group = plan.group
        let moves = plan.moves
        let offsets = Dictionary(uniqueKeysWithValues: moves.map { ($0.partition, $0.to) })
        let committed = orFail(completion) { (outcomes: PartitionOutcomes) in
            completion(.success(outcomes.errors))
        }
        let found = orFail(completion) { (positions: LogPositions) in
            var targets = positions.mapValues { GroupOffset($0) }
            for move in moves {
                if let kept = move.keptPosition, !kept.isUnverified { targets[move.partition] = GroupOffset(kept) }
            }
            setOffsets(of: group, to: targets, completion: committed)
        }
        switch plan.type {
        case .share: setStartOffsets(of: group, to: offsets, completion: committed)
        case .consumer: client.positions(at: offsets, completion: found)
        }
    }

    private typealias PlannedMoves = Result<[OffsetMove], OffsetPlanError>

    private func plan(
        _ group: String, isShared: Bool, in topics: [PartitionSelection], to target: OffsetTarget,
        completion: @escaping AdminCompletion<PlannedMoves>
    ) {
        let fetched = orFail(completion) { (committed: [TopicPartition: GroupOffset]) in
            var given = topics.isEmpty ? committed.keys.sorted() : nil
            if case .listed(let offsets) = target {
                guard !offsets.isEmpty else { return completion(.success(.failure(.emptyList(group: group)))) }
                given = offsets.keys.sorted()
            }
            let names = Set(given?.map(\.topic) ?? topics.map(\.topic)).sorted()
            guard !names.isEmpty else { return completion(.success(.failure(.noOffsets(group: group)))) }
            let found = orFail(completion) { [given] (cluster: ClusterMetadata) in
                for name in names where cluster.topics[name] == nil {
                    let code = cluster.topicErrors[name] ?? .unknownServerError
                    return completion(.failure(ClientError(code, doing: "finding topic \(name)")))
                }
                let existing = cluster.allPartitions
                let wanted = given ?? topics.flatMap { $0.namedPartitions ?? $0.chosen(from: existing) }
                if let missing = wanted.first(where: { !existing.contains($0) }) {
                    return completion(.success(.failure(.unknownPartition(missing))))
                }
                plan(Set(wanted), from: committed, to: target, completion: completion)
            }
            client.describeCluster(topics: names, completion: found)
        }
        positions(of: group, isShared: isShared, completion: fetched)
    }

    private func plan(
        _ partitions: Set<TopicPartition>, from committed: [TopicPartition: GroupOffset], to target: OffsetTarget,
        completion: @escaping AdminCompletion<PlannedMoves>
    ) {
        typealias Offsets = [TopicPartition: Int64]
        func look(up position: StartPosition, onSuccess: @escaping (Offsets) -> Void) {
            client.admin.topics.offsets(of: partitions, at: position, completion: orFail(completion, onSuccess))
        }
        func finish(earliest: Offsets, latest: Offsets, atTime: Offsets = [:], truncations: Offsets = [:]) {
            var bounds: [TopicPartition: OffsetBounds] = [:]
            for (partition, start) in earliest {
                bounds[partition] = OffsetBounds(
                    committedPosition: committed[partition]?.position, earliest: start,
                    latest: latest[partition] ?? start,
                    atTime: atTime[partition],
                    truncatedAt: truncations[partition], skipped: client.metadata.skippedOffsets(of: partition))
            }
            completion(.success(Result { () throws(OffsetPlanError) in try target.plan(bounds) }))
        }
        look(up: .earliest) { earliest in
            look(up: .latest) { latest in
                switch target {
                case .time(let time):
                    look(up: .notOlderThan(time)) { finish(earliest: earliest, latest: latest, atTime: $0) }
                case .shift:
                    let positions = committed.filter { partitions.contains($0.key) }.mapValues(\.position)
                    let found = orFail(completion) { (truncations: Offsets) in
                        finish(earliest: earliest, latest: latest, truncations: truncations)
                    }
                    client.truncations(before: positions, completion: found)
                case .earliest, .latest, .current, .offset, .listed: finish(earliest: earliest, latest: latest)
                }
            }
        }
    }
}
