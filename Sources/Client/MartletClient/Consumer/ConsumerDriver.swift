import Bytes
import KafkaClientCore
import KafkaConnections
import KafkaProtocol
import MartletCollections

/// Fills a `RecordQueue` from the core's consumer.
final class ConsumerDriver: Driver {
    /// What is read.
    enum Source {
        case group(GroupConsumerConfiguration, commitsAutomatically: Bool)
        /// `ends` is nil for reading without an end.
        case partitions(
            ConsumerConfiguration, starts: RecordQueue.Offsets, ends: RecordQueue.Offsets?, readsAddedPartitions: Bool)
    }

    private struct Reading {
        var isPaused = false
        /// It is not read any more, but the application does not know yet.
        var isRevoked = false
        /// The offset after what the queue has got.
        var fetched: Int64?
        var end: Int64?

        var isFinished: Bool { if let fetched, let end { fetched >= end } else { false } }
    }

    /// How far well compressed responses may overfill the queue.
    private static let overflowBytes = 64 << 20

    let client: Client
    let group: GroupConsumer?
    private let consumer: Consumer
    private let queue: Shared<RecordQueue>
    private let warn: (String) -> Void
    private var commitsAutomatically = false
    private var partitions: [CorePartition: Reading] = [:]
    private var topicIDs: [String: UUID] = [:]
    private var missingTopics: Set<String> = []
    private var releases = Deque<(partitions: [CorePartition], done: () -> Void)>()
    private lazy var pool = Shared(BufferPool(limit: 2 * Int(consumer.configuration.maximumBytes)))
    private var builder: FetchedChunk.Builder?
    /// The size at which the builder has to end.
    private var builderLimit = 0

    init(_ context: LoopContext, _ source: Source, _ queue: Shared<RecordQueue>) {
        (client, self.queue, warn) = (context.makeClient(), queue, context.settings.warn)
        switch source {
        case .group(let configuration, let commitsAutomatically):
            let group = GroupConsumer(client: client, configuration: configuration)
            (self.group, consumer, self.commitsAutomatically) = (group, group.consumer, commitsAutomatically)
            group.delegate = self
            group.start()
        case .partitions(let configuration, let starts, let ends, let readsAddedPartitions):
            (group, consumer) = (nil, Consumer(client: client, configuration: configuration))
            consumer.delegate = self
            for partition in starts.keys { partitions[partition] = Reading(end: ends?[partition]) }
            move(to: starts)
            if readsAddedPartitions { consumer.assignAddedPartitions() }
        }
        client.observeMetadata(for: self) { [weak self] in self?.checkTopics() }
    }

    func close() {
        queue.withLock { $0.fail(.closed) }
        // A record that the application keeps would keep the pool's memory too.
        pool.withLock { $0 = BufferPool(limit: 0) }
        group?.close()
        consumer.close()
        client.close()
    }

    func resumeFetching() { if !queue.withLock({ $0.isFull }) { consumer.demand = .more } }

    /// The application has processed the oldest `revoked` or `lost` event.
    func release() {
        guard let release = releases.popFirst() else { return }
        release.done()
        for partition in release.partitions {
            partitions[partition] = nil
            queue.withLock { $0.remove(partition) }
        }
    }

    func seek(_ offsets: RecordQueue.Offsets) throws(KafkaError) {
        try requireAssigned(offsets.keys)
        move(to: offsets)
    }

    func rewind() { move(to: queue.withLock { $0.beginRewind() }) }

    /// What was fetched is given up, so that it takes no memory from other partitions.
    func pause(_ paused: Set<CorePartition>) throws(KafkaError) {
        try requireAssigned(paused)
        queue.withLock { $0.discard(paused) }
        for partition in paused {
            partitions[partition]?.isPaused = true
            if let offset = queue.withLock({ $0.position(of: partition) }) {
                fetch(partition, from: offset)
            } else {
                consumer.pause(partition)
            }
        }
        noteCompletion()
    }

    func resume(_ resumed: Set<CorePartition>) throws(KafkaError) {
        try requireAssigned(resumed)
        for partition in resumed {
            partitions[partition]?.isPaused = false
            consumer.resume(partition)
        }
    }

    func requireAssigned(_ named: some Sequence<CorePartition>) throws(KafkaError) {
        for partition in named where partitions[partition] == nil {
            throw KafkaError(.invalidState, "\(partition) is not assigned to this consumer")
        }
    }

    private func move(to offsets: RecordQueue.Offsets) {
        queue.withLock { $0.move(to: offsets) }
        for (partition, offset) in offsets { fetch(partition, from: offset) }
        noteCompletion()
    }

    private func fetch(_ partition: CorePartition, from offset: Int64) {
        partitions[partition]?.fetched = offset
        guard let reading = partitions[partition], !reading.isRevoked, !reading.isFinished else {
            return consumer.unassign(partition)
        }
        consumer.assign(partition, from: .offset(offset))
        if reading.isPaused { consumer.pause(partition) }
    }

    private func noteCompletion() {
        let isComplete = group == nil && partitions.values.allSatisfy { $0.isFinished }
        queue.withLock { $0.isComplete = isComplete }
    }

    /// Passes the collected records on.
    private func finishChunk(of partition: CorePartition, at position: Int64) {
        let isEmpty = builder == nil
        guard let reading = partitions[partition], !isEmpty || reading.fetched != position else { return }
        let chunk = (builder.take() ?? FetchedChunk.Builder(capacity: 0)).finish(
            partition, nextOffset: min(position, reading.end ?? .max))
        partitions[partition]?.fetched = position
        let isFull = queue.withLock { queue in
            queue.append(chunk)
            return queue.isFull
        }
        if isFull, consumer.demand == .more { consumer.demand = .pending }
        guard partitions[partition]?.isFinished == true else { return }
        consumer.unassign(partition)
        noteCompletion()
    }

    /// The end of a deleted topic would never be reached.
    private func awaitTopic(_ topic: String) {
        warn("waiting for topic \(topic)")
        _ = client.loop.schedule(after: client.configuration.callTimeout) { [weak self] in
            guard let self, client.isMissing(topic),
                partitions.contains(where: { $0.topic == topic && $1.end != nil && !$1.isFinished })
            else { return }
            queue.withLock { $0.fail(KafkaError(.topicDeleted(topic))) }
        }
    }

    /// Offsets mean nothing in another topic of the same name, so they are neither read from nor committed.
    private func checkTopics() {
        for (topic, error) in client.metadata.topicErrors
        where error.isRetriable && missingTopics.insert(topic).inserted { awaitTopic(topic) }
        missingTopics.subtract(client.metadata.topics.keys)
        for (name, topic) in client.metadata.topics where !topic.id.isZero {
            guard let earlier = topicIDs.updateValue(topic.id, forKey: name), earlier != topic.id else { continue }
            let replaced = partitions.keys.filter { $0.topic == name }
            guard !replaced.isEmpty else { continue }
            consumer.close()
            queue.withLock {
                $0.fail(KafkaError(.topicDeleted(name)))
                for partition in replaced { $0.remove(partition) }
            }
        }
    }
}

extension ConsumerDriver: GroupConsumerDelegate {
    func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: CorePartition) {
        if builder == nil {
            builder = FetchedChunk.Builder(capacity: consumer.fetchedBytes, pool: pool)
            builderLimit = Int(consumer.configuration.maximumBytes) + Self.overflowBytes - queue.withLock { $0.bytes }
        }
        builder?.append(record)
        guard builder?.size ?? 0 >= builderLimit else { return }
        finishChunk(of: partition, at: record.offset &+ 1)
        if consumer.demand == .pending { consumer.demand = .nothing }
    }

    func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: CorePartition) {
        finishChunk(of: partition, at: position)
    }

    func consumer(_ consumer: Consumer, lost position: LostPosition) {
        let partition = position.partition
        if case .truncated(let end) = position.reason {
            warn("\(position): going on at offset \(end)")
            fetch(partition, from: queue.withLock { $0.truncate(partition, to: end) })
            // The next response has to move the queue's position back, even if it has no records.
            partitions[partition]?.fetched = nil
        } else {
            warn("\(position): going on at the configured offsetReset")
        }
        queue.withLock { $0.append(.offsetReset(TopicPartition(partition), from: position.offset)) }
    }

    func consumer(_ consumer: Consumer, added partition: CorePartition) { partitions[partition] = Reading() }

    func consumer(_ consumer: Consumer, failed partition: CorePartition, with error: ClientError) {
        // A replaced topic ends the whole consumer, not one partition.
        checkTopics()
        let position = consumer.position(of: partition)
        if let position { finishChunk(of: partition, at: position) }
        builder = nil
        queue.withLock {
            $0.append(KafkaError(error).with { ($0.partition, $0.offset) = (TopicPartition(partition), position) })
        }
    }

    func groupConsumer(_ consumer: GroupConsumer, assigned added: [CorePartition]) {
        for partition in added { partitions[partition] = Reading() }
        if !added.isEmpty { queue.withLock { $0.append(.assigned(added.map(TopicPartition.init))) } }
    }

    func groupConsumer(
        _ consumer: GroupConsumer, revoking revoked: [CorePartition], areLost: Bool, done: @escaping () -> Void
    ) {
        guard !revoked.isEmpty else { return done() }
        if areLost { warn("this member of group \(consumer.configuration.group) has lost its partitions") }
        for partition in revoked { partitions[partition]?.isRevoked = true }
        releases.append((revoked, done))
        queue.withLock {
            $0.discard(Set(revoked))
            $0.append((areLost ? ConsumerEvent.lost : ConsumerEvent.revoked)(revoked.map(TopicPartition.init)))
        }
    }

    func processedOffsets(of consumer: GroupConsumer) -> [CorePartition: Int64] {
        commitsAutomatically ? queue.withLock { $0.processedOffsets } : [:]
    }

    func groupConsumer(_ consumer: GroupConsumer, couldNotCommit error: ClientError) {
        warn("records may be read again: \(error)")
    }

    func groupConsumer(_ consumer: GroupConsumer, failed error: ClientError) {
        queue.withLock { $0.fail(KafkaError(error)) }
    }
}
