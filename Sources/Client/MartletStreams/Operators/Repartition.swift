public import MartletClient
import MartletClocks

extension RecordStream {
    /// Sends the records through a topic, so that those with the same key meet in one task.
    ///
    /// The application creates the topic `APPLICATION-NAME-repartition`, and deletes the records that it has processed.
    /// The topic gets as many partitions as the inputs that it is joined with, or else as those that it comes from.
    /// Operators with state behind it get the records of all partitions merged by their times. See <doc:TimeAndJoins>.
    public func repartition(_ name: String, key: Serde<Key>, value: Serde<Value>) -> Self {
        plan.check(name: name)
        let topic = Topic("\(plan.applicationID)-\(name)-repartition", key: key, value: value)
        let meaning = StoreMeaning(shape: "the times of senders") { bytes in
            try await key.reread(bytes, context: SerdeContext(topic: topic.name, isKey: true))
        }
        let repartitioning = Repartitioning(
            name: name, upstream: source, hasOwnEventTime: hasOwnEventTime, meaning: meaning)
        let followsSender = followsSender
        node.addOperator { key, value, timestamp, task in
            var record = try await topic.record(key: key, value: value, headers: task.headers)
            record.timestampMs = timestamp
            if let stores = repartitioning.stores {
                task.stamp(&record, at: timestamp, clock: task.store(stores.clock), followsSender: followsSender)
            }
            try task.send(record)
        }
        return TopologyBuilder(plan: plan).source(
            topic, repartitioning: repartitioning, delayedResults: delayedResults.map(\.repartitioned))
    }
}

extension StreamTask {
    fileprivate func stamp(
        _ record: inout ProducerRecord, at eventTime: Int64, clock: PartitionStore, followsSender: Bool
    ) {
        let proven = streamTime(provenBy: eventTime, for: clock, followsSender: followsSender)
        clock.advanceStreamTime(to: max(proven, emissionTime))
        clock.sentKey = record.key
        let stamp = SenderStamp(
            senderTime: clock.streamTime, partition: Int64(partition), eventTime: eventTime, emissionTime: emissionTime)
        record.headers.append(Header(SenderStamp.headerName, stamp.bytes))
        if time.isInFuture(eventTime) { record.timestampMs = time.wallTime.timestamp }
    }
}
