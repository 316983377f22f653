import Bytes
import KafkaConnections
import KafkaProtocol
import Runtime

extension Consumer {
    private struct RequestedPartition {
        let wanted: WantedRecords
        let generation: Int

        var partition: TopicPartition { wanted.partition }
    }

    /// Fetches all ready partitions from each leader that is not busy.
    func fetch() {
        let now = client.loop.now
        var byLeader: [Int32: [RequestedPartition]] = [:]
        for partition in order {
            guard let position = positions[partition], !position.isPaused, isReady(partition, now) else { continue }
            guard let leader = client.metadata.leader(of: partition) else {
                client.refreshMetadata()
                continue
            }
            guard !busyBrokers.contains(leader.nodeId) else { continue }
            let wanted = WantedRecords(
                partition, topicId: client.metadata.topics[partition.topic]?.id ?? .zero, offset: position.offset,
                leaderEpoch: client.metadata.partition(partition)?.leaderEpoch ?? -1)
            byLeader[leader.nodeId, default: []].append(
                RequestedPartition(wanted: wanted, generation: position.generation))
        }
        for (node, requested) in byLeader {
            for entry in requested { positions[entry.partition]?.phase = .fetching }
            transmit(requested, to: node)
        }
    }

    private func isReady(_ partition: TopicPartition, _ now: MonotonicTime) -> Bool {
        switch positions[partition]?.phase {
        case .ready?: true
        case .waiting(let until)?: until <= now
        default: false
        }
    }

    private func transmit(_ requested: [RequestedPartition], to node: Int32) {
        busyBrokers.insert(node)
        client.fetch(
            requested.map(\.wanted), from: node, parameters, partitionMaximumBytes: configuration.partitionMaximumBytes
        ) { [weak self] result in
            guard let self else { return }
            busyBrokers.remove(node)
            switch result {
            case .success(let fetched): settle(requested, fetched)
            case .failure(let error): retry(requested, error)
            }
            scheduleStep()
        }
    }

    private var parameters: FetchParameters {
        var parameters = FetchParameters()
        parameters.maxWaitMs = Int32(clamping: configuration.maximumWait.milliseconds)
        parameters.minBytes = configuration.minimumBytes
        parameters.maxBytes = configuration.maximumBytes
        parameters.isolationLevel = configuration.isolationLevel.rawValue
        return parameters
    }

    private func retry(_ requested: [RequestedPartition], _ error: ClientError) {
        if error.isRetriable { client.refreshMetadata() }
        for entry in requested where isCurrent(entry) {
            error.isRetriable ? wait(entry.partition) : fail(entry.partition, error)
        }
    }

    private func isCurrent(_ entry: RequestedPartition) -> Bool {
        positions[entry.partition]?.generation == entry.generation
    }

    private func settle(_ requested: [RequestedPartition], _ fetched: Client.Fetched) {
        for entry in requested where isCurrent(entry) {
            if let partitionResponse = fetched[entry.partition] {
                settle(entry.partition, partitionResponse)
            } else {
                wait(entry.partition)
            }
        }
    }

    private func settle(_ partition: TopicPartition, _ partitionResponse: FetchResponseView.Partition) {
        let error = partitionResponse.header.errorCode
        switch error {
        case .none:
            positions[partition]?.phase = .ready
            positions[partition]?.backoff.reset()
            if demand != .nothing, positions[partition]?.isPaused == false { deliver(partition, partitionResponse) }
        case .offsetOutOfRange:
            let offset = positions[partition]?.offset ?? -1
            if let reset = configuration.offsetReset {
                positions[partition]?.phase = .unpositioned(reset)
                delegate?.consumer(self, lost: offset, of: partition)
            } else {
                fail(partition, ClientError(error.rawValue, doing: "reading \(partition) from offset \(offset)"))
            }
        case .corruptMessage:
            let offset = positions[partition]?.offset ?? -1
            fail(partition, ClientError(error.rawValue, doing: "reading \(partition) from offset \(offset)"))
        case _ where error.isRetriable:
            client.findLeader(of: partition, after: partitionResponse.header)
            wait(partition)
        default:
            fail(partition, ClientError(error.rawValue, doing: "reading \(partition)"))
        }
    }

    /// Leaves the partition alone for a while.
    private func wait(_ partition: TopicPartition) {
        guard var position = positions[partition] else { return }
        let delay = position.backoff.next(using: &client.generator)
        position.phase = .waiting(until: client.loop.now + delay)
        positions[partition] = position
        _ = client.loop.schedule(after: delay) { [weak self] in self?.scheduleStep() }
    }
}
