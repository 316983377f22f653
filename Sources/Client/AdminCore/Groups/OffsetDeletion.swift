import MartletBytes
import MartletKafkaClientCore

/// What has come of deleting a group's offsets in some topics or partitions.
package enum OffsetDeletion {
    /// Nothing was deleted, because the group has no offset in this selection.
    case noOffset(in: PartitionSelection)
    case requested(PartitionOutcomes)
}

extension GroupAdmin {
    /// Deletes the offsets that a group has in the selected partitions. Fails if there is no such group.
    package func deleteOffsets(
        of group: String, selected topics: [PartitionSelection], completion: @escaping AdminCompletion<OffsetDeletion>
    ) {
        var isShared = false
        let fetched = orFail(completion) { (offsets: [TopicPartition: GroupOffset]) in
            var chosen: Set<TopicPartition> = []
            for selection in topics {
                let found = selection.chosen(from: offsets.keys)
                guard !found.isEmpty else { return completion(.success(.noOffset(in: selection))) }
                chosen.formUnion(found)
            }
            let partitions = chosen.sorted()
            let deleted = orFail(completion) { completion(.success(.requested($0))) }
            guard isShared else { return deleteOffsets(of: group, in: partitions, completion: deleted) }
            setStartOffsets(
                of: group, to: Dictionary(uniqueKeysWithValues: partitions.map { ($0, -1) }), completion: deleted)
        }
        let described = orFail(completion) { (description: GroupDescription) in
            isShared = description.kind == .share
            positions(of: group, isShared: isShared, completion: fetched)
        }
        describe(group, completion: described)
    }
}
