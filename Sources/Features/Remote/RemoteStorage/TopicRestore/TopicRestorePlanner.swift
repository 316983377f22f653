import MartletBytes
import MartletKafkaMessages
import MartletMetadata
import MartletPlainText

/// Serves one request to plan a restore: it *chooses* the point, *reads* what that has of the topic, and *asks* the
/// coordinators whether their groups can take their positions. It changes nothing.
struct TopicRestorePlanner {
    /// How many points without the topic are searched for an earlier one with its name. A running producer creates a
    /// deleted topic again within minutes.
    private static let longestGap = 60

    let request: RestoreTopicRequest
    let image: ClusterImage
    let store: StoreID
    let restores: TopicRestores
    let completion: RemoteCompletion<TopicRestores.Preparation>

    private var bucket: Bucket { restores.bucket }
    private var existing: TopicImage? { image.topics[request.newName] }

    /// The restore of the same topic that has made the one with the new name.
    private var earlierRestore: TopicRestore? {
        guard let existing, let restore = image.remote.restores[existing.id] else { return nil }
        return restore.sourceName == request.topic ? restore : nil
    }

    private var selection: ClusterRestore.Selection {
        if let point = PointName(request.point) { return .named(point) }
        return request.time < 0 ? .newest : .at(request.time)
    }

    func run() {
        if let existing, let earlierRestore, case .newest = selection {
            // A finished copy under another name may be outdated, which only the points tell.
            if earlierRestore.phase != .finished || request.newName == request.topic {
                return completion(.success(.begun(topicID: existing.id, point: earlierRestore.point)))
            }
        }
        bucket.listPoints(of: store, completion: orFail(completion, then: search))
    }

    private func search(_ points: PointList) {
        let candidates = points.retained.filter { $0.isComplete && selection.includes($0) }
        let history = TopicHistory(
            of: request.topic, among: candidates, store: store, bucket: bucket, longestGap: Self.longestGap)
        let found = orFail(completion) { (incarnations: [TopicHistory.Incarnation]) in
            choose(among: incarnations, damagedPoints: history.damagedPoints)
        }
        history.run(completion: found)
    }

    private func choose(among incarnations: [TopicHistory.Incarnation], damagedPoints: Set<PointName>) {
        if let existing {
            let source = incarnations.first { $0.topicID != existing.id }
            guard let earlierRestore, earlierRestore.point == source?.newestPoint.description else {
                return completion(.failure(refusalOfExistingName(source: source)))
            }
            return completion(.success(.begun(topicID: existing.id, point: earlierRestore.point)))
        }
        guard let point = incarnations.first?.newestPoint else {
            let advice = "'martlet remote points URL --topic \(request.topic)' lists those that have it"
            return completion(
                .failure(.other("no complete restore point of that time has a topic \(request.topic). \(advice)")))
        }
        var warnings = incarnations.dropFirst().map {
            "An earlier topic had this name \($0.text). To restore that one instead, add --point \($0.newestPoint)"
        }
        warnings += damagedPoints.filter { $0 > point }.sorted().map { "The newer point \($0) cannot be read." }
        let read = orFail(completion) { (backup: TopicBackup) in checkGroups(of: backup, historyWarnings: warnings) }
        restores.readBackup(of: request.topic, at: point, in: store, allowsDamage: request.allowsDamage) { result in
            guard case .failure(let error) = result, error.isDamage else { return read(result) }
            refuse(point, damage: error)
        }
    }

    /// The point is not pinned yet. If it has expired meanwhile, garbage collection explains its missing objects.
    private func refuse(_ point: PointName, damage: RemoteError) {
        let listed = orFail(completion) { (points: PointList) in
            let isRetained = points.retained.contains(point)
            completion(.failure(isRetained ? Self.refusal(of: point, damage: damage) : .justExpired(point)))
        }
        bucket.listPoints(of: store, completion: listed)
    }

    private func checkGroups(of backup: TopicBackup, historyWarnings: [String]) {
        let checks = backup.positions.map {
            RestorePositionsRequest(groupId: $0.groupId, isShareGroup: $0.isShareGroup, topicName: request.newName)
        }
        let checked = orFail(completion) { (refused: RefusedGroups) in
            let plan = TopicRestorePlan(
                request: request, backup: backup, present: image, now: bucket.environment.wallTime,
                skippedGroups: refused.ofOtherType,
                historyWarnings: historyWarnings)
            if plan.followsOtherTopic, !refused.subscribed.isEmpty {
                return completion(.failure(refusal(ofSubscribed: refused.subscribed)))
            }
            completion(.success(.planned(plan, pin: nil)))
        }
        restores.coordinators.send(all: checks, completion: checked)
    }

    private func refusal(ofSubscribed groups: Set<String>) -> RemoteError {
        .other(
            """
            consumers of \(named(groups.sorted())) are still subscribed to \(request.newName). They may have offsets of another \
            topic with that name, and skip restored records. Stop them, and start them again once the restore has begun
            """)
    }

    private func refusalOfExistingName(source: TopicHistory.Incarnation?) -> RemoteError {
        let fact = "the topic \(request.newName) exists, and a restore never overwrites one"
        guard let source, request.newName == request.topic else {
            return .other("\(fact). Choose another name with --as")
        }
        return .other(
            """
            \(fact). A deleted topic had this name \(source.text). To restore it beside the present one, add \
            --point \(source.newestPoint) --as NEWNAME. To give it its name back, stop the clients that use the topic, \
            delete the present one, and use --point without --as
            """)
    }

    private static func refusal(of point: PointName, damage: RemoteError) -> RemoteError {
        .other(
            """
            the point of \(Instant.text(point.time)) is damaged: \(damage). Restore all that is intact with --allow-damage, \
            or give --at an earlier time
            """)
    }
}

extension TopicHistory.Incarnation {
    fileprivate var text: String { "at \(Instant.text(newestPoint.time)), with \(byteCountText(size))" }
}
