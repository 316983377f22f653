import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking
import MartletRecords

/// Names a delivered record for its acknowledgement.
package struct ShareReceipt: Sendable {
    package let partition: TopicPartition
    package let offset: Int64
    /// 1 for the first delivery.
    package let deliveryCount: Int16
    /// When its fetch was sent. Its lock has begun no earlier.
    package let fetchedAt: MonotonicTime
    let topicID: UUID
    let node: Int32
    /// Tells the session from later ones at the same broker.
    let session: Int
}

package protocol ShareConsumerDelegate: AnyObject {
    func shareConsumer(_ consumer: ShareConsumer, received record: ConsumedRecord, _ receipt: ShareReceipt)
    /// Follows the records of one partition in a response.
    func shareConsumer(_ consumer: ShareConsumer, finished partition: TopicPartition)
    /// Records will be delivered again, or a partition cannot be read for now.
    func shareConsumer(_ consumer: ShareConsumer, warned error: ClientError)
    func shareConsumer(_ consumer: ShareConsumer, failed error: ClientError)
}

/// A member of a share group (KIP-932). It has a session, and at most one request under way, at each broker.
package final class ShareConsumer {
    package weak var delegate: (any ShareConsumerDelegate)?
    /// How many records each broker is asked for. With 0 only acknowledgements are sent.
    package var demand: Int32 = 0 { didSet { scheduleStep() } }

    let client: Client
    let member: ShareGroupMember
    let scratch = CodecScratch()
    private var sessions: [Int32: ShareSession] = [:]
    /// The last failure of an acknowledgement. It is kept until all flushes that are under way have reported it.
    private var loss: ClientError?
    private var flushCount = 0
    private var isStepScheduled = false
    private(set) var isLeaving = false

    package init(client: Client, group: String, topics: [String]) {
        self.client = client
        member = ShareGroupMember(client: client, group: group, topics: topics)
        client.track(topics: topics)
        client.observeMetadata(for: self) { [weak self] in self?.scheduleStep() }
        member.start { [weak self] error in if let error { self?.fail(error) } else { self?.scheduleStep() } }
    }

    /// It is sent as soon as the broker's connection is free. Once a record is accepted, released or rejected, further calls do nothing.
    ///
    /// - Parameter reason: the message of the dead letter, if a release or a rejection leads to one. Kafka ignores it.
    package func acknowledge(_ receipt: ShareReceipt, as type: AcknowledgeType, reason: String? = nil) {
        let isOfOpenSession = sessions[receipt.node]?.add(type, receipt, reason: reason) == true
        if !isOfOpenSession { lost(.lockLost(receipt.partition.description)) }
        scheduleStep()
    }

    /// Gives back a record that the application has not got. Martlet does not count that delivery; Kafka does.
    package func withdraw(_ receipt: ShareReceipt) {
        sessions[receipt.node]?.withdraw(receipt)
        scheduleStep()
    }

    /// Waits for the acknowledgements so far. It fails if one has failed since the last call.
    package func flush(completion: @escaping (Result<Void, ClientError>) -> Void) {
        flushCount += 1
        let flushed = ResultCollector<Void>(count: sessions.count) { [weak self] _ in
            guard let self else { return }
            flushCount -= 1
            completion((flushCount == 0 ? loss.take() : loss).map(Result.failure) ?? .success(()))
        }
        for (index, session) in sessions.values.enumerated() {
            session.whenFlushed { flushed.put((), at: index) }
        }
    }

    /// Sends the last acknowledgements, releases all other records, and leaves the group. Records that still arrive are withdrawn.
    package func leave(completion: @escaping () -> Void) {
        isLeaving = true
        let left = ResultCollector<Void>(count: sessions.count + 1) { _ in completion() }
        member.leave { left.put((), at: 0) }
        for (index, session) in sessions.values.enumerated() { session.close { left.put((), at: index + 1) } }
        scheduleStep()
    }

    func lost(_ error: ClientError) {
        if exchange(&loss, with: error) != error { delegate?.shareConsumer(self, warned: error) }
    }

    func fail(_ error: ClientError) {
        demand = 0
        delegate?.shareConsumer(self, failed: error)
    }

    func scheduleStep() {
        guard !exchange(&isStepScheduled, with: true) else { return }
        client.loop.atEndOfTick { [weak self] in self?.step() }
    }

    private func step() {
        isStepScheduled = false
        var byLeader: [Int32: Set<TopicIDPartition>] = [:]
        for key in member.assigned where demand > 0 && !isLeaving {
            guard let leader = client.partition(key).flatMap(client.metadata.leader)?.nodeId else {
                client.refreshMetadata()
                continue
            }
            byLeader[leader, default: []].insert(key)
            if sessions[leader] == nil {
                sessions[leader] = ShareSession(node: leader, backoff: client.configuration.backoff)
            }
        }
        for (node, session) in sessions { session.step(fetching: byLeader[node] ?? [], self) }
    }
}

extension ClientError {
    static func lockLost(_ subject: String) -> ClientError {
        ClientError(
            .broker(.invalidRecordState), "records of \(subject) were not acknowledged before their session ended")
    }
}
