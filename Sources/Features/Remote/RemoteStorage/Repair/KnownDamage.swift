import MartletBytes
import MartletMetadata

/// The damaged objects that the driver of the rounds knows of. Each round passes the pending ones to the leaders.
///
/// Nothing is stored. A new driver compares the bucket with the pointers, and the leaders report their unfinished repairs.
final class KnownDamage {
    private var entries: [DamagedObject: ObjectDamage] = [:]
    /// Whether the next round has to begin with a comparison.
    var needsComparison = false
    /// Why the last comparison has failed; nil if it has not.
    private(set) var comparisonError: RemoteError?

    /// The damage whose offsets are known.
    var confirmed: [ObjectDamage] { entries.values.filter { $0.state != .suspected }.sorted { $0.id < $1.id } }

    /// With the objects that no leader has looked at. They may affect any offset of their partitions.
    func all(in image: ClusterImage) -> [ObjectDamage] {
        let suspected = entries.values.filter { $0.state == .suspected }.map(\.id).sorted()
        return confirmed
            + suspected.map { ObjectDamage($0, state: .repairing, offsets: image.remote[$0.partition].offsets) }
    }

    /// What the leaders are to look at in the next round.
    var pending: [DamagedObject] {
        let all = entries.values.filter { $0.state != .lost }.map(\.id).sorted()
        return Array(all.prefix(DamagedObject.mostPerRound))
    }

    var hasPending: Bool { entries.values.contains { $0.state != .lost } }

    /// Why a point would not be complete now; nil if it would. Lost records do not count, because no later point will have them.
    var obstacleToCompletePoint: String? {
        if hasPending { return "damaged objects are not repaired yet" }
        guard needsComparison else { return nil }
        let text = "the bucket has yet to be searched for further damage"
        return comparisonError.map { "\(text): \($0)" } ?? text
    }

    func removeAll() { entries = [:] }

    func suspect(_ id: DamagedObject) {
        if entries[id] == nil { entries[id] = ObjectDamage(id, state: .suspected) }
    }

    /// Adds what a listing shows. Lost objects become pending again, because somebody may have put them or a disk back.
    ///
    /// - Parameter read: see `BucketComparison`.
    func compare(
        _ image: ClusterImage, with bucket: Bucket, reading read: Set<TopicIDPartition>? = nil,
        completion: @escaping () -> Void
    ) {
        BucketComparison(of: image, bucket: bucket, reading: read).run { [self] result in
            switch result {
            case .success(let found):
                comparisonError = nil
                for damage in confirmed { entries[damage.id]?.state = .repairing }
                for id in found { suspect(id) }
            case .failure(let error):
                comparisonError = error
            }
            completion()
        }
    }

    /// Runs the comparison that `needsComparison` asks for, if any.
    func compareIfNeeded(_ image: ClusterImage, with bucket: Bucket, completion: @escaping () -> Void) {
        guard needsComparison else { return completion() }
        needsComparison = false
        compare(image, with: bucket) { [self] in
            if comparisonError != nil { needsComparison = true }
            completion()
        }
    }

    /// Applies the brokers' reports at the end of a round, and returns what was repaired.
    func apply(_ reports: [ObjectDamage], image: ClusterImage) -> [ObjectDamage] {
        // A follower may report what the leader has repaired in the same round.
        for report in reports { suspect(report.id) }
        var repaired: [ObjectDamage] = []
        for report in reports where report.state != .suspected {
            guard let before = entries.removeValue(forKey: report.id) else { continue }
            let isNew = before.state == .suspected
            // A lost pack affects other partitions too, and a lost manifest has hidden its extents from the last comparison.
            if isNew, report.state != .harmless { needsComparison = true }
            switch report.state {
            case .lost, .repairing: entries[report.id] = report
            case .repaired: repaired.append(report)
            case .harmless where !isNew && Self.matters(before, in: image):
                repaired.append(ObjectDamage(report.id, state: .repaired, offsets: before.offsets))
            case .harmless, .suspected: break
            }
        }
        entries = entries.filter { Self.matters($0.value, in: image) }
        return repaired
    }

    /// False for deleted records, and for a partition that recovers from the bucket and reports its damage by itself.
    private static func matters(_ damage: ObjectDamage, in image: ClusterImage) -> Bool {
        let pointer = image.remote[damage.id.partition]
        guard pointer.manifest != nil, pointer.recovery == nil else { return false }
        return damage.state == .suspected || damage.offsets.overlaps(pointer.offsets)
    }
}
