import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// From batches to requests, and back to reports.
extension Producer {
    /// A batch in a request: where it goes and what names it.
    private struct Sent {
        let partition: TopicPartition
        let topicId: UUID
        let batchId: Int
        let bytes: Slice

        /// A small batch is cheaper to copy into the request than to send from where it is.
        var isCopied: Bool { bytes.count < 16 << 10 }
    }

    /// Sends what can be sent, and sees to it that what cannot yet is looked at again.
    func drain() {
        let now = client.loop.now
        expireUnrouted(now: now)
        expireBatches(now: now)
        abandonRecordsAfterLoss()
        var ready: [Int32: [TopicPartition]] = [:]
        for (partition, state) in partitions where state.hasUnsent {
            sealIfDue(state, now: now)
            if state.queue.needsIdentity { assignIdentity(to: state) }
            if let next = state.queue.nextAttempt, next > now { wakeUp(at: next) }
            if let oldest = state.queue.oldestWaiting { wakeUp(at: oldest + configuration.deliveryTimeout) }
            guard state.queue.canTake(now) else { continue }
            let isAdmitted = transaction?.admit(partition) ?? true
            guard isAdmitted else { continue }
            if let leader = client.metadata.leader(of: partition) {
                ready[leader.nodeId, default: []].append(partition)
            } else {
                client.track(topic: partition.topic)
                client.refreshMetadata()
                reportRetry(of: partition, error: missingLeader(partition))
            }
        }
        for (node, candidates) in ready {
            while inFlightRequests[node, default: 0] < configuration.maximumInFlight {
                let batches = takeBatches(of: candidates, now: now)
                if batches.isEmpty { break }
                transmit(batches, to: node)
            }
        }
        advanceTransaction()
    }

    private func missingLeader(_ partition: TopicPartition) -> ClientError {
        client.reason(forMissing: partition.topic)
            ?? ClientError(.leaderUnavailable, "\(partition) has no leader that is known")
    }

    /// A batch that could not leave yet, since another one waits before it, stays open.
    private func sealIfDue(_ state: ProducerPartition, now: MonotonicTime) {
        guard let open = state.open, state.queue.nextSize == nil else { return }
        let due = open.openedAt + configuration.linger
        if due <= now || isFlushing || isFull { state.seal() } else { wakeUp(at: due) }
    }

    private func expireBatches(now: MonotonicTime) {
        let oldest = now - configuration.deliveryTimeout
        var expired: [(TopicPartition, ProducerBatch)] = []
        for (partition, state) in partitions where state.hasUnsent {
            if let open = state.open, open.openedAt <= oldest { state.seal() }
            for batch in state.queue.takeExpired(createdUntil: oldest) {
                expired.append((partition, batch))
            }
        }
        for (partition, batch) in expired { report(batch, of: partition, result: .failure(overdue(partition))) }
    }

    /// The error of a batch that was not delivered in time: of the kind that stood in its way last.
    private func overdue(_ partition: TopicPartition) -> ClientError {
        let message = "not delivered to \(partition) within \(configuration.deliveryTimeout.milliseconds / 1_000) s"
        guard let last = partitions[partition]?.lastError else { return ClientError(.timedOut, message) }
        // Brokers send NOT_ENOUGH_REPLICAS for several reasons, as every client tries again after it. Their message
        // says which.
        if case .broker(let code) = last.code, code != .notEnoughReplicas {
            return ClientError(last.code, "\(message), last because of \(code)")
        }
        return ClientError(last.code, "\(message), last because of this: \(last)")
    }

    private func reportRetry(of partition: TopicPartition, error: ClientError) {
        partitions[partition]?.lastError = error
        onRetry?(partition, error)
    }

    /// One batch of each partition, as many as fit into a request.
    private func takeBatches(of candidates: [TopicPartition], now: MonotonicTime) -> [Sent] {
        var batches: [Sent] = []
        var size = 0
        // The oldest go first, so that none starves while requests are full.
        var waiting: [(partition: TopicPartition, state: ProducerPartition)] = []
        for partition in candidates {
            if let state = partitions[partition] { waiting.append((partition, state)) }
        }
        waiting.sort {
            ($0.state.queue.oldestWaiting ?? .distantFuture) < ($1.state.queue.oldestWaiting ?? .distantFuture)
        }
        for (partition, state) in waiting {
            guard let next = state.queue.nextSize else { continue }
            if !batches.isEmpty, size + next > configuration.maximumRequestSize { continue }
            guard let batch = state.queue.nextToSend(now) else { continue }
            sealIfDue(state, now: now)
            size += next
            batches.append(
                Sent(
                    partition: partition, topicId: client.metadata.topics[partition.topic]?.id ?? .zero,
                    batchId: batch.id, bytes: batch.bytes.share()))
        }
        return batches
    }

    private func transmit(_ batches: [Sent], to node: Int32) {
        inFlightRequests[node, default: 0] += 1
        let acks = configuration.acks
        let timeout = min(client.configuration.requestTimeout, configuration.deliveryTimeout)
        let timeoutMs = Int32(clamping: timeout.milliseconds)
        let byTopic = Dictionary(grouping: batches, by: \.partition.topic)
        // Version 13 names topics by id only.
        let hasIds = batches.allSatisfy { !$0.topicId.isZero }
        let known = ProduceRequestReader.versions
        let versions = transaction?.version.produceVersions.clamped(to: known) ?? known
        let transactionalId = configuration.transactionalId
        let request = OutgoingRequest(
            apiKey: .produce, versions: hasIds ? versions : versions.clamped(to: 0...12),
            expectsResponse: acks != .none, deadline: client.loop.now + timeout,
            encode: { (writer, version) throws(EncodeError) in
                writer.reserve(batches.reduce(512) { $0 + ($1.isCopied ? $1.bytes.count : 0) + 32 })
                var request = try ProduceRequestWriter(
                    version: version, transactionalId: transactionalId, acks: acks.rawValue, timeoutMs: timeoutMs,
                    topicCount: byTopic.count,
                    into: &writer)
                var insertions: [OutgoingRequest.Insertion] = []
                for (topic, batches) in byTopic {
                    try request.beginTopic(
                        name: topic, topicId: batches[0].topicId, partitionCount: batches.count, into: &writer)
                    for batch in batches {
                        request.beginPartition(
                            batch.partition.partition, recordsLength: batch.bytes.count, into: &writer)
                        if batch.isCopied {
                            writer.write(batch.bytes)
                        } else {
                            insertions.append((writer.count, batch.bytes))
                        }
                        request.endPartition(into: &writer)
                    }
                    request.endTopic(into: &writer)
                }
                request.end(into: &writer)
                return insertions
            },
            complete: { [weak self] in self?.finished(batches, at: node, result: $0.mapError(ClientError.init)) })
        let route = Route.leader(of: batches.map(\.partition), isRepeatable: configuration.isIdempotent)
        do throws(ClientError) {
            try client.transmit(request, to: .node(node), route: route)
        } catch {
            finished(batches, at: node, result: .failure(error))
        }
    }

    private func finished(_ batches: [Sent], at node: Int32, result: Result<ReceivedResponse, ClientError>) {
        inFlightRequests[node, default: 1] -= 1
        handleResponse(batches, result: result)
        scheduleDrain()
    }

    private func handleResponse(_ batches: [Sent], result: Result<ReceivedResponse, ClientError>) {
        switch result {
        case .failure(let error):
            if error.isRetriable { client.refreshMetadata() }
            for batch in batches { failed(batch, with: error) }
        case .success where configuration.acks == .none:
            for batch in batches { delivered(batch, baseOffset: -1, logAppendTimeMs: -1) }
        case .success(let response):
            do throws(DecodeError) {
                let view = try ProduceResponseView(response.body, version: response.version)
                apply(view, to: batches)
            } catch {
                for batch in batches {
                    failed(
                        batch,
                        with: ClientError(.malformedResponse, "a response to Produce that cannot be read").inDoubt)
                }
            }
        }
    }

    private func apply(_ response: ProduceResponseView, to batches: [Sent]) {
        var byPartition: [TopicPartition: Sent] = [:]
        for batch in batches { byPartition[batch.partition] = batch }
        for topic in response.topics {
            let name =
                response.version >= 13
                ? batches.first { $0.topicId == topic.topicId }?.partition.topic
                : String(decoding: topic.name, as: UTF8.self)
            guard let name else { continue }
            for partitionResponse in topic.partitions {
                let partition = TopicPartition(topic: name, partition: partitionResponse.index)
                guard let batch = byPartition.removeValue(forKey: partition) else { continue }
                apply(partitionResponse, to: batch)
            }
        }
        for batch in batches where byPartition[batch.partition] != nil {
            failed(batch, with: ClientError(.disconnected, "the response leaves out \(batch.partition)").inDoubt)
        }
    }

    private func apply(_ partitionResponse: ProduceResponsePartition, to batch: Sent) {
        switch partitionResponse.errorCode {
        case .none:
            delivered(
                batch, baseOffset: partitionResponse.baseOffset, logAppendTimeMs: partitionResponse.logAppendTimeMs)
        case .duplicateSequenceNumber:
            delivered(batch, baseOffset: -1, logAppendTimeMs: -1)
        default:
            if partitionResponse.errorCode.invalidatesMetadata {
                if let leader = partitionResponse.currentLeader {
                    client.learn(batch.partition, leader: leader.leaderId, leaderEpoch: leader.leaderEpoch)
                } else {
                    client.refreshMetadata()
                }
            }
            let details = partitionResponse.recordErrors.compactMap(\.message).first ?? partitionResponse.errorMessage
            failed(
                batch, with: ClientError(partitionResponse.errorCode, details, doing: "writing to \(batch.partition)"))
        }
    }

    private func delivered(_ sent: Sent, baseOffset: Int64, logAppendTimeMs: Int64) {
        partitions[sent.partition]?.backoff.reset()
        partitions[sent.partition]?.lastError = nil
        guard let batch = partitions[sent.partition]?.queue.delivered(sent.batchId) else { return }
        report(batch, of: sent.partition, result: .success((baseOffset, logAppendTimeMs)))
    }

    private func failed(_ sent: Sent, with error: ClientError) {
        guard let state = partitions[sent.partition], let batch = state.queue.inFlight(sent.batchId) else { return }
        var rejected: ProducerBatch?
        if let code = retriableCode(of: error, for: batch) {
            var backoff = state.backoff
            let wait = backoff.next(using: &client.generator)
            // The batches in flight fail together. If each counted, one change of the leader would bring the longest wait.
            if state.queue.inFlight.count == 1 { state.backoff = backoff }
            state.queue.failed(sent.batchId, code, isInDoubt: error.isInDoubt, retryAt: client.loop.now + wait)
        } else if batch.records.count > 1, case .broker(let code) = error.code, blamesContent(code) {
            state.queue.halve(id: sent.batchId, error: code, packing: packing)
        } else {
            rejected = state.queue.rejected(sent.batchId)
        }
        if let rejected {
            report(rejected, of: sent.partition, result: .failure(error))
        } else if !(batch.wasSentBehindAnother && error.code == .broker(.outOfOrderSequenceNumber)) {
            reportRetry(of: sent.partition, error: error)
        }
    }

    /// Whether some of a batch's records may be written though the broker refused the whole. As in Kafka's own producer
    /// the size counts; where the first lost record matters, it is searched for behind other errors as well.
    private func blamesContent(_ error: ErrorCode) -> Bool {
        switch error {
        case .messageTooLarge, .recordListTooLarge: true
        case .invalidRecord, .invalidTimestamp: configuration.stopsAtFirstLoss
        default: false
        }
    }

    /// The code to record for a retriable error; nil for any other error.
    private func retriableCode(of error: ClientError, for batch: ProducerBatch) -> ErrorCode? {
        switch error.code {
        case .broker(let code):
            switch code {
            case .outOfOrderSequenceNumber where batch.wasSentBehindAnother: return code
            case .outOfOrderSequenceNumber, .unknownProducerId, .invalidProducerEpoch, .invalidProducerIdMapping:
                return configuration.isIdempotent && !packing.isTransactional ? code : nil
            default: return code.isRetriable ? code : nil
            }
        default: return error.isRetriable ? .networkException : nil
        }
    }
}

// MARK: - Identity

extension Producer {
    /// Gives a partition that needs one an identity, or requests one from a broker.
    private func assignIdentity(to state: ProducerPartition) {
        if let identity, identity.id != state.queue.refusedProducerId {
            state.queue.assign(identity)
        } else {
            requestIdentity()
        }
    }

    private func requestIdentity() {
        guard !isIdentityRequested else { return }
        isIdentityRequested = true
        identity = nil
        let request = InitProducerIdRequest(transactionalId: nil, transactionTimeoutMs: 60_000)
        client.send(
            request, timeout: configuration.deliveryTimeout,
            refusal: { $0.errorCode },
            willRetry: { [weak self] result in self?.identityDelayed(result) },
            completion: { [weak self] result in self?.identityReceived(result) })
    }

    private func identityDelayed(_ result: Result<InitProducerIdResponse, ClientError>) {
        let error =
            switch result {
            case .success(let response): response.refusal
            case .failure(let error): error
            }
        for partition in partitions.keys where partitions[partition]?.queue.needsIdentity == true {
            reportRetry(of: partition, error: error)
        }
    }

    private func identityReceived(_ result: Result<InitProducerIdResponse, ClientError>) {
        guard !isClosed else { return }
        isIdentityRequested = false
        switch result {
        case .success(let response) where response.errorCode == .none:
            identity = ProducerIdentity(id: response.producerId, epoch: response.producerEpoch)
        case .success(let response):
            rejectWaiting(response.refusal)
        case .failure(let error):
            rejectWaiting(ClientError(error.code, "getting a producer id: \(error)"))
        }
        scheduleDrain()
    }

    /// Reports every batch that cannot be sent for lack of an identity.
    private func rejectWaiting(_ error: ClientError) {
        rejectBatches(of: partitions.filter(\.value.queue.needsIdentity).map(\.key), error: error)
    }

    func rejectBatches(of refused: [TopicPartition], error: ClientError) {
        for partition in refused {
            let batches = partitions[partition]?.queue.removeAll() ?? []
            for batch in batches { report(batch, of: partition, result: .failure(error)) }
        }
    }
}

extension InitProducerIdResponse {
    fileprivate var refusal: ClientError {
        let hasNoIds = errorCode == .coordinatorNotAvailable
        let reason = hasNoIds ? "the broker cannot reserve ids in the cluster's metadata now" : nil
        return ClientError(errorCode, reason, doing: "getting a producer id")
    }
}
