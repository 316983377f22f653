import MartletBytes
import MartletKafkaMessages
import MartletMetadata

extension MeasuredGroup.Partition {
    /// The same partition, whose lag leaves out the offsets that restores have skipped.
    func addingSkippedOffsets(from image: ClusterImage) -> MeasuredGroup.Partition {
        guard let topicID = image.topics.id(of: topic.text) else { return self }
        let key = TopicIDPartition(topicID: topicID, partition: partition)
        var measured = self
        measured.skipped = SkippedOffsets(image.remote.skippedOffsets(of: key))
        return measured
    }

    /// Counts the offsets from `start` to the last record that the group would read.
    public func countOffsets(from start: Int64, in log: LogEnds) -> Int64 {
        skipped.recordCount(from: start, to: readsAborted ? log.highWatermark : log.recordsEnd)
    }
}
