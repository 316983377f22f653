import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// From records to batches.
extension Producer {
    /// Puts a record into its partition's batch, or aside until its topic is known.
    func accept(_ record: BorrowedRecord, to topic: String, ordinal: Int, delivery: DeliveryHandler?) {
        // Records of one topic keep their order, also while they wait.
        // A refusal by the known metadata may be out of date, so such a record waits for new metadata too.
        if unrouted.isEmpty || unrouted[topic] == nil {
            let outcome = route(record, to: topic, ordinal: ordinal, delivery: delivery)
            if case .success? = outcome { return }
        }
        unrouted[topic, default: []].append(
            UnroutedRecord(
                ordinal: ordinal, record: record.copy(for: topic), delivery: delivery, acceptedAt: client.loop.now))
        wakeUp(at: client.loop.now + configuration.metadataTimeout)
        client.track(topic: topic)
        if unrouted[topic]?.count == 1, client.metadata.topicErrors[topic] != nil { client.refreshMetadata() }
    }

    /// New metadata: what waited for it may be placed, and a batch may have a leader again.
    func metadataArrived() {
        guard !isClosed else { return }
        routes = [:]
        lastRoute = nil
        for topic in unrouted.keys.sorted() { routeWaiting(topic) }
        if !unrouted.isEmpty { client.refreshMetadata() }
        scheduleDrain()
    }

    /// Reports records whose topic did not become known in time.
    func expireUnrouted(now: MonotonicTime) {
        for (topic, entries) in unrouted {
            let expired = entries.prefix { $0.acceptedAt + configuration.metadataTimeout <= now }
            if let next = entries.dropFirst(expired.count).first {
                wakeUp(at: next.acceptedAt + configuration.metadataTimeout)
            }
            if expired.isEmpty { continue }
            let rest = Array(entries.dropFirst(expired.count))
            unrouted[topic] = rest.isEmpty ? nil : rest
            let error =
                client.reason(forMissing: topic)
                ?? ClientError(.timedOut, "no metadata of topic \(topic) in time")
            for entry in expired { report(entry, error: error) }
        }
    }

    private func routeWaiting(_ topic: String) {
        guard let entries = unrouted.removeValue(forKey: topic) else { return }
        for (index, entry) in entries.enumerated() {
            let outcome = entry.record.borrowed {
                route($0, to: topic, ordinal: entry.ordinal, delivery: entry.delivery)
            }
            switch outcome {
            case nil:
                unrouted[topic] = Array(entries[index...])
                return
            case .failure(let error): report(entry, error: error)
            case .success: break
            }
        }
    }

    /// Chooses the record's partition, and adds it to the open batch there. Returns nil if the topic is not known yet.
    private func route(_ record: BorrowedRecord, to name: String, ordinal: Int, delivery: DeliveryHandler?)
        -> Result<Void, ClientError>?
    {
        guard let topic = route(of: name) else {
            guard let error = client.metadata.topicErrors[name], !error.isRetriable else { return nil }
            return refusal(ClientError(error, doing: "finding topic \(name)"))
        }
        let count = topic.partitions.count
        let index: Int32
        if let partition = record.partition {
            index = partition
        } else if let key = record.key, configuration.keyHash.applies(to: key) {
            index = configuration.keyHash.partition(ofKey: key, count: count)
        } else {
            index = partitioner.stickyPartition(
                topic: name, size: record.sizeEstimate, available: topic.available, count: count,
                using: &client.generator)
        }
        guard (0..<count).contains(Int(index)) else {
            let error = ErrorCode.unknownTopicOrPartition
            return refusal(ClientError(error, "it has \(count)", doing: "topic \(name) has no partition \(index)"))
        }
        let entry = BatchedRecord(
            ordinal: ordinal, timestamp: record.timestamp ?? client.loop.wallTime.timestamp, delivery: delivery)
        let state = topic.partitions[Int(index)] ?? partition(index, of: topic)
        let isAppended = state.append(record, entry)
        if !isAppended { state.beginBatch(with: record, entry, at: client.loop.now) }
        return .success(())
    }

    /// A failure by the known metadata, which may be out of date.
    private func refusal(_ error: ClientError) -> Result<Void, ClientError> {
        client.refreshMetadata()
        return .failure(error)
    }

    private func route(of name: String) -> TopicRoute? {
        if let lastRoute, lastRoute.name == name { return lastRoute }
        lastRoute = routes[name]
        if lastRoute == nil, let topic = client.metadata.topics[name], !topic.partitions.isEmpty {
            // The topic may be known from a description of the whole cluster, which nothing refreshes.
            client.track(topic: name)
            lastRoute = TopicRoute(topic)
            routes[name] = lastRoute
        }
        return lastRoute
    }

    private func partition(_ index: Int32, of topic: TopicRoute) -> ProducerPartition {
        let name = TopicPartition(topic: topic.name, partition: index)
        let state = partitions[name] ?? ProducerPartition(configuration, packing, backoff: client.configuration.backoff)
        partitions[name] = state
        topic.partitions[Int(index)] = state
        return state
    }
}
