import BrokerCore
import BugInjection
import Bytes
import Controller
import KafkaMessages
import KafkaProtocol
import LogStorage
import MartletConfiguration
import MartletLogging
import Partitions
import Records
import Replication
import Runtime
import ShareDelivery

/// Writes the dead letters of a share partition, one batch at a time, and finishes their records. It never gives up.
struct DeadLetterWriter {
    struct Status {
        fileprivate var isBusy = false
        /// Why the last attempt failed.
        fileprivate(set) var problem: String?
    }

    let partition: SharePartition

    private var environment: ShareEnvironment { partition.environment }

    func goOn() {
        guard !partition.deadLetterStatus.isBusy, let records = partition.records,
            records.ranges.contains(where: \.isArchiving)
        else { return }
        guard let topic = partition.rules.deadLetterTopic else {
            partition.deadLetterStatus = Status()
            partition.records?.archive(0..<records.nextOffset)
            return
        }
        guard
            let letters = DeadLetters(
                records, group: partition.group, source: partition.hosted.id, topicID: partition.hosted.topicID)
        else { return }
        partition.deadLetterStatus.isBusy = true
        partition.state.whenStored { error in
            guard error == .none else { return retry("the group's state is not stored: \(error)") }
            guard topic != partition.hosted.id.topic else {
                return retry("the group reads its own dead-letter topic \(topic)")
            }
            environment.createIfAllowed(deadLetterTopic: topic)
            if let problem = environment.problem(ofDeadLetterTopic: topic) {
                retry(problem)
            } else {
                read(letters, for: topic)
            }
        }
    }

    /// A letter without a copy needs its record too, for the checksums.
    private func read(_ letters: DeadLetters, for topic: String) {
        let start = partition.hosted.log.logStartOffset
        guard letters.firstOffset >= start else { return write(letters, copying: [], below: start, to: topic) }
        guard letters.firstOffset < partition.hosted.replica.highWatermark else {
            return retry("the new leader's high watermark is behind")
        }
        partition.readBatches(from: letters.firstOffset, bytes: 1 << 20) {
            [end = partition.hosted.replica.highWatermark] outcome in
            switch outcome {
            case .success(let originals): write(letters, copying: originals.bytes, below: end, to: topic)
            case .failure(let error) where error.code == .corruptMessage || !partition.rules.copiesRecords:
                write(letters, copying: [], below: 0, to: topic)
            case .failure(let error): retry("the record cannot be read: \(error.code)")
            }
        }
    }

    private func write(_ letters: DeadLetters, copying originals: [UInt8], below end: Int64, to topic: String) {
        guard let entry = environment.topics[topic], !entry.partitions.isEmpty else {
            return retry("topic \(topic) does not exist")
        }
        let key = PartitionKey(
            topicID: entry.id, partition: partition.hosted.id.partition % Int32(entry.partitions.count))
        let limits = DeadLetters.Limits(
            copiesRecords: partition.rules.copiesRecords, maxMessageBytes: entry.configuration.maxMessageBytes,
            segmentBytes: entry.configuration.segmentBytes, requestBytes: environment.settings.maximumRequestBytes)
        let time = environment.loop.wallClockMs
        environment.loop.run(
            patientlyOn: environment.writer.pool,
            job: { letters.batch(from: originals, below: end, limits: limits, timestamp: time) }
        ) {
            bytes, offsets in
            environment.router.send(.appendDeadLetters, partition.group, key, bytes) { result in
                guard result.error == .none || PlantedBug.failedDeadLetterTakenForWritten.isOn else {
                    return retry("\(topic)-\(key.partition): \(result.error)")
                }
                for offset in offsets { partition.records?.archive(offset..<offset + 1) }
                partition.deadLetterStatus = Status()
                partition.settle()
            }
        }
    }

    private func retry(_ problem: String) {
        guard !partition.isClosed else { return }
        if exchange(&partition.deadLetterStatus.problem, with: problem) != problem {
            environment.log.warning(
                "dead letters cannot be written: their records wait", at: partition.now,
                metadata: [
                    "group": "\(partition.group)", "partition": "\(partition.hosted.id)", "reason": "\(problem)",
                ])
        }
        environment.loop.schedule(after: .seconds(1)) {
            partition.deadLetterStatus.isBusy = false
            partition.settle()
        }
    }
}

extension ShareEnvironment {
    /// At the leader of the dead-letter topic's partition, before the writes of a tick.
    func append(deadLetters bytes: [UInt8], to hosted: HostedPartition, then: @escaping (ErrorCode) -> Void) {
        guard problem(ofDeadLetterTopic: hosted.id.topic) == nil, !hosted.isReadOnly else {
            return then(.policyViolation)
        }
        let isPlainBatch = bytes.withUnsafeBytes { bytes in
            guard let batch = try? RecordBatchView(bytes) else { return false }
            return batch.bytes.count == bytes.count && batch.isChecksumValid && batch.header.attributes.rawValue == 0
                && !batch.header.hasProducerId
                && batch.header.recordCount > 0 && batch.header.lastOffsetDelta == batch.header.recordCount - 1
        }
        if let refusal = isPlainBatch ? hosted.appender.refusal : .corruptMessage { return then(refusal) }
        writer.commit(Buffer(bytes), to: hosted, then: then)
    }

    /// The broker writes without a user's rights, so a topic has to opt in (KIP-1191).
    fileprivate func problem(ofDeadLetterTopic name: String) -> String? {
        guard mayBeDeadLetterTopic(name) else {
            return "the name \(name) does not begin with '\(settings.deadLetterPrefix)', or begins with '_'"
        }
        guard let topic = topics[name] else { return "topic \(name) does not exist" }
        guard topic.configuration.takesDeadLetters else {
            return "topic \(name) needs \(TopicKey.deadLetterQueue.name)=true"
        }
        guard !topic.configuration.cleanupPolicy.contains(.compact) else {
            return "topic \(name) is compacted, which would lose dead letters"
        }
        return topic.validatesSchemas ? "topic \(name) validates schemas, which dead letters need not fit" : nil
    }

    fileprivate func createIfAllowed(deadLetterTopic name: String) {
        guard settings.createsDeadLetterTopics, topics[name] == nil, mayBeDeadLetterTopic(name) else { return }
        var (request, topic, setting) = (
            CreateTopicsRequest(), CreateTopicsRequest.CreatableTopic(), CreateTopicsRequest.CreatableTopicConfig()
        )
        (setting.name, setting.value) = (TopicKey.deadLetterQueue.name, "true")
        (topic.name, topic.numPartitions, topic.replicationFactor, topic.configs) = (name, -1, -1, [setting])
        request.topics = [topic]
        controller.decide(
            within: nil, { [request] in $0.createTopics(request, using: &$1, permits: $2) }, then: { _, _ in })
    }

    private func mayBeDeadLetterTopic(_ name: String) -> Bool {
        name.hasPrefix(settings.deadLetterPrefix) && !name.hasPrefix("_")
    }
}
