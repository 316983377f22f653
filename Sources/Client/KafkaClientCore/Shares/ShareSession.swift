import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// A share consumer's session at one broker. After a failure a new one begins, and the records of the old one are given up.
final class ShareSession {
    private static let fetchWaitMs: Int32 = 500

    private let node: Int32
    private var backoff: Backoff
    private var number = 0
    private var epoch = SessionEpoch.initial
    private var partitions: Set<TopicIDPartition> = []
    private var held: [TopicIDPartition: Set<Int64>] = [:]
    private var unsent = Acknowledgements()
    private var sent = Acknowledgements()
    /// Those that wait for `unsent`, and for `sent`.
    private var waiters: (unsent: [() -> Void], sent: [() -> Void]) = ([], [])
    private var isBusy = false
    private var onClose: (() -> Void)?

    init(node: Int32, backoff: Backoff) {
        self.node = node
        self.backoff = backoff
    }

    /// - Returns: false if the record is of an earlier session.
    func add(_ type: AcknowledgeType, _ receipt: ShareReceipt, reason: String?) -> Bool {
        let key = TopicIDPartition(topicID: receipt.topicID, partition: receipt.partition.partition)
        guard receipt.session == number else { return false }
        guard held[key]?.contains(receipt.offset) == true else { return true }
        if type != .renew { held[key]?.remove(receipt.offset) }
        unsent.add(ShareAcknowledgement(type, reason: reason), receipt.offset...receipt.offset, in: key)
        return true
    }

    func withdraw(_ receipt: ShareReceipt) {
        let key = TopicIDPartition(topicID: receipt.topicID, partition: receipt.partition.partition)
        guard receipt.session == number, held[key]?.contains(receipt.offset) == true else { return }
        held[key]?.remove(receipt.offset)
        unsent.withdraw(receipt.offset...receipt.offset, in: key)
    }

    func whenFlushed(_ completion: @escaping () -> Void) {
        if !unsent.isEmpty {
            waiters.unsent.append(completion)
        } else if !sent.isEmpty {
            waiters.sent.append(completion)
        } else {
            completion()
        }
    }

    func close(completion: @escaping () -> Void) { onClose = completion }

    func step(fetching wanted: Set<TopicIDPartition>, _ consumer: ShareConsumer) {
        guard !isBusy else { return }
        if epoch == SessionEpoch.initial, let closed = onClose.take() { return closed() }
        guard onClose != nil || !wanted.isEmpty || !unsent.isEmpty else { return }
        isBusy = true
        sent = unsent
        unsent = Acknowledgements()
        waiters.sent = waiters.unsent
        waiters.unsent = []
        // The response to a fetch may wait for records.
        if wanted.isEmpty || sent.hasRenewal || sent.hasOwnFields || !waiters.sent.isEmpty {
            acknowledge(consumer)
        } else {
            fetch(wanted, consumer)
        }
    }

    private func acknowledge(_ consumer: ShareConsumer) {
        var request = ShareAcknowledgeRequest(group: consumer.member.group, member: consumer.member.id, sent)
        let isLast = onClose != nil && !sent.hasRenewal
        request.shareSessionEpoch = isLast ? SessionEpoch.final : epoch
        consumer.client.attempt(
            request, to: .node(node), route: route(consumer), timeout: consumer.client.configuration.requestTimeout,
            purpose: .fetch
        ) { [weak consumer, self] result in
            guard let consumer, let response = check(result, code: \.errorCode, consumer: consumer) else { return }
            settle(response.errors, consumer)
            if isLast { restart() }
            finish(pauses: false, consumer)
        }
    }

    private func fetch(_ wanted: Set<TopicIDPartition>, _ consumer: ShareConsumer) {
        var request = ShareFetchRequest(
            group: consumer.member.group, member: consumer.member.id, adding: wanted.subtracting(partitions), sent)
        request.forget(partitions.union(sent.partitions).subtracting(wanted))
        request.shareSessionEpoch = epoch
        request.maxWaitMs = Self.fetchWaitMs
        request.maxRecords = consumer.demand
        request.batchSize = consumer.demand
        partitions = wanted
        let fetchedAt = consumer.client.loop.now
        let wait = Interval.milliseconds(Int64(Self.fetchWaitMs))
        let timeout = consumer.client.configuration.requestTimeout + wait
        consumer.client.attempt(
            request, to: .node(node), route: route(consumer), timeout: timeout, maximumWait: wait, purpose: .fetch
        ) {
            [weak consumer, self] result in
            guard let consumer, let response = check(result, code: \.errorCode, consumer: consumer) else { return }
            let rows = response.rows
            settle(
                Dictionary(rows.map { ($0, ($1.acknowledgeErrorCode, $1.acknowledgeErrorMessage)) }) { $1 }, consumer)
            for (key, row) in rows where !consumer.isLeaving || row.errorCode == .none {
                deliver(row, of: key, fetchedAt, consumer: consumer)
            }
            finish(
                pauses: rows.contains { $1.errorCode != .none } && rows.allSatisfy { $1.acquiredRecords.isEmpty },
                consumer)
        }
    }

    /// A request is not repeatable, because the records that it acquires count as delivered.
    private func route(_ consumer: ShareConsumer) -> Route {
        .leader(of: partitions.union(sent.partitions).compactMap(consumer.client.partition), isRepeatable: false)
    }

    private func deliver(
        _ row: ShareFetchResponse.PartitionData, of key: TopicIDPartition, _ fetchedAt: MonotonicTime,
        consumer: ShareConsumer
    ) {
        guard let partition = consumer.client.partition(key), row.errorCode != .none || !row.acquiredRecords.isEmpty
        else {
            return
        }
        defer { consumer.delegate?.shareConsumer(consumer, finished: partition) }
        do throws(ClientError) {
            let unused = try row.forEachRecord(of: partition, consumer.scratch) { record, count in
                guard !consumer.isLeaving else { return false }
                held[key, default: []].insert(record.offset)
                let receipt = ShareReceipt(
                    partition: partition, offset: record.offset, deliveryCount: count, fetchedAt: fetchedAt,
                    topicID: key.topicID, node: node, session: number)
                consumer.delegate?.shareConsumer(consumer, received: record, receipt)
                return true
            }
            unsent.add(unused, in: key)
        } catch {
            if error.code == .broker(.topicAuthorizationFailed) { return consumer.fail(error) }
            if row.errorCode.invalidatesMetadata {
                consumer.client.refreshMetadata()
            } else {
                consumer.delegate?.shareConsumer(consumer, warned: error)
            }
        }
    }

    /// - Returns: nil if the session has ended.
    private func check<Response>(
        _ result: Result<Response, ClientError>, code: (Response) -> ErrorCode, consumer: ShareConsumer
    ) -> Response? {
        let group = "share group \(consumer.member.group)"
        switch result.flatMap({
            code($0) == .none ? .success($0) : .failure(ClientError(code($0), doing: "reading in \(group)"))
        }) {
        case .success(let response):
            epoch = SessionEpoch.next(after: epoch)
            return response
        case .failure(let error):
            if !unsent.isEmpty || !sent.isEmpty {
                consumer.lost(sent.isEmpty ? .lockLost(group) : .lockLost(group).inDoubt)
            }
            restart()
            consumer.client.refreshMetadata()
            if [.refused, .unsupportedVersion, .broker(.unsupportedVersion), .broker(.groupAuthorizationFailed)]
                .contains(error.code)
            {
                consumer.fail(error)
            } else if error.code == .broker(.shareSessionLimitReached) || !error.isRetriable && error.code != .closed {
                consumer.delegate?.shareConsumer(consumer, warned: error)
            }
            finish(pauses: true, consumer)
            return nil
        }
    }

    private func settle(_ errors: [TopicIDPartition: (code: ErrorCode, message: String?)], _ consumer: ShareConsumer) {
        for key in sent.partitions { ClientError(acknowledging: errors[key]).map(consumer.lost) }
    }

    private func restart() {
        number = number + 1
        epoch = SessionEpoch.initial
        partitions = []
        held = [:]
        unsent = Acknowledgements()
        waiters = ([], waiters.sent + waiters.unsent)
    }

    private func finish(pauses: Bool, _ consumer: ShareConsumer) {
        sent = Acknowledgements()
        for waiter in exchange(&waiters.sent, with: []) { waiter() }
        let resume = { [weak consumer, self] in
            isBusy = false
            consumer?.scheduleStep()
        }
        if pauses, onClose == nil {
            _ = consumer.client.loop.schedule(after: backoff.next(using: &consumer.client.generator), resume)
        } else {
            backoff.reset()
            resume()
        }
    }
}
