import Bytes
import KafkaClientCore

/// What has come of deleting a group's offsets in some topics or partitions.
package enum OffsetDeletion {
    /// Nothing was deleted, because the group has no offset in this selection.
    case noOffset(in: PartitionSelection)
    /// The partitions are sorted.
    case requested([TopicPartition], outcomes: [TopicPartition: Result<Void, ClientError>])
}

extension GroupAdmin {
    /// Deletes the offsets that a group has in the selected partitions. Fails if there is no such group.
    package func deleteOffsets(
        of group: String, selected topics: [PartitionSelection], completion: @escaping AdminCompletion<OffsetDeletion>
    ) {
        let fetched = orFail(completion) { (offsets: [TopicPartition: GroupOffset]) in
            var chosen: Set<TopicPartition> = []
            for selection in topics {
                let found = selection.chosen(from: offsets.keys)
                guard !found.isEmpty else { return completion(.success(.noOffset(in: selection))) }
                chosen.formUnion(found)
            }
            let partitions = chosen.sorted()
            deleteOffsets(of: group, in: partitions) { completion($0.map { .requested(partitions, outcomes: $0) }) }
        }
        describe(group, completion: orFail(completion) { _ in client.committedOffsets(of: group, completion: fetched) })
    }
}
