import MartletBytes
import MartletMetadata

/// What a leader has found out about the damaged objects of one partition in one round.
struct PartitionDamage {
    private let partition: TopicIDPartition
    private var objects: [RemoteObjectID: ObjectDamage] = [:]

    init(of partition: TopicIDPartition) { self.partition = partition }

    var isEmpty: Bool { objects.isEmpty }

    func contains(_ object: RemoteObjectID) -> Bool { objects[object] != nil }

    /// Adds the state of a part of an object. The highest state counts, with the offsets of all parts that have it.
    mutating func record(_ state: ObjectDamage.State, for object: RemoteObjectID, offsets: Range<Int64> = 0..<0) {
        var damage = ObjectDamage(DamagedObject(partition: partition, object: object), state: state, offsets: offsets)
        if let known = objects[object] {
            if known.state.rawValue > state.rawValue { return }
            if known.state == state {
                let start = min(known.offsets.lowerBound, offsets.lowerBound)
                damage.offsets = start..<max(known.offsets.upperBound, offsets.upperBound)
            }
        }
        objects[object] = damage
    }

    /// Notes that the whole manifest was examined, so that what is still only suspected does no harm.
    mutating func endExamination() {
        for object in Array(objects.keys) { record(.harmless, for: object) }
    }

    /// - Parameter isCommitted: whether the pointer refers to the examined manifest. Otherwise nothing is settled.
    func reports(isCommitted: Bool) -> [ObjectDamage] {
        let all = objects.values.sorted { $0.id < $1.id }
        if isCommitted { return all }
        return all.map { ObjectDamage($0.id, state: $0.offsets.isEmpty ? .suspected : .repairing, offsets: $0.offsets) }
    }
}
