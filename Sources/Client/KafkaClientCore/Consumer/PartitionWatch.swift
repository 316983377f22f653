import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Waits at one broker for anything to happen in partitions that were read to their ends.
///
/// It has an incremental fetch session (KIP-227), so neither a request nor its response names an unchanged partition.
/// It delivers no records. A partition with an event leaves the watch, and its owner fetches it.
package final class PartitionWatch {
    package enum Event {
        /// The log has another start or end, or the metadata names another leader.
        case moved
        /// The broker has refused the partition, or has not responded.
        case failed
    }

    /// A response which showed that nothing had happened.
    package struct Confirmation {
        package let sentAt: WallTime
        package let receivedAt: MonotonicTime
        fileprivate let requestNumber: Int
    }

    private struct Member {
        let wanted: WantedRecords
        let logStartOffset: Int64
        /// The first request that covers the partition.
        let firstRequestNumber: Int
    }

    /// A request after a change visits all partitions, so changes are collected for this long.
    private static let pauseAfterChange = Interval.milliseconds(50)

    private let client: Client
    private let node: Int32
    private let onEvent: (TopicPartition, Event, Confirmation?) -> Void
    private var members: [TopicPartition: Member] = [:]
    /// The partitions of the last request; nil if the members have changed since.
    private var requested: [WantedRecords]?
    private var session = FetchSession()
    private var requestCount = 0
    /// Whether a request is scheduled or under way.
    private var isBusy = false
    private var newestConfirmation: Confirmation?

    /// - Parameter onEvent: is called for a partition that has left the watch, with its last confirmation.
    package init(client: Client, node: Int32, onEvent: @escaping (TopicPartition, Event, Confirmation?) -> Void) {
        self.client = client
        self.node = node
        self.onEvent = onEvent
        client.observeMetadata(for: self) { [weak self] in self?.endOutdatedPartitions() }
    }

    /// - Parameter wanted: its offset is the partition's high watermark.
    package func add(_ wanted: WantedRecords, logStartOffset: Int64) {
        members[wanted.partition] = Member(
            wanted: wanted, logStartOffset: logStartOffset, firstRequestNumber: requestCount + 1)
        requested = nil
        scheduleRequest(after: .zero)
    }

    package func remove(_ partition: TopicPartition) {
        members[partition] = nil
        requested = nil
    }

    /// The newest response that has covered the partition.
    package func confirmation(of partition: TopicPartition) -> Confirmation? {
        guard let member = members[partition], let newestConfirmation else { return nil }
        return newestConfirmation.requestNumber >= member.firstRequestNumber ? newestConfirmation : nil
    }

    private func scheduleRequest(after pause: Interval) {
        guard !isBusy else { return }
        isBusy = true
        _ = client.loop.schedule(after: pause) { [weak self] in self?.send() }
    }

    private func send() {
        guard !members.isEmpty else {
            isBusy = false
            return
        }
        let all = requested ?? members.values.map(\.wanted)
        let repeated = requested == nil ? nil : session.repeatedRequest
        let request = repeated ?? session.request(for: all.map { FetchSession.Entry(wanted: $0, generation: 0) })
        requested = all
        requestCount += 1
        var parameters = FetchParameters()
        parameters.maxWaitMs = 500
        parameters.minBytes = 1
        parameters.maxBytes = 1
        let sentAt = client.loop.wallTime
        client.transmit(request, for: all, to: node, parameters, partitionMaximumBytes: 1, purpose: .watch) {
            [weak self] result in
            guard let self else { return }
            isBusy = false
            switch result {
            case .success(let response): handle(response, isIncremental: request.isIncremental, sentAt: sentAt)
            case .failure:
                session.failed()
                for partition in members.keys { end(partition, with: .failed) }
            }
        }
    }

    private func handle(_ response: Client.FetchResult, isIncremental: Bool, sentAt: WallTime) {
        session.succeeded(sessionID: response.sessionID)
        if !response.isThrottled {
            for (partition, fetched) in response.partitions { check(partition, against: fetched.header) }
            if !isIncremental { endPartitions(missingFrom: response.partitions) }
            newestConfirmation = Confirmation(sentAt: sentAt, receivedAt: client.loop.now, requestNumber: requestCount)
        }
        let pause = min(response.pause, client.configuration.requestTimeout)
        scheduleRequest(after: max(pause, response.partitions.isEmpty ? .zero : Self.pauseAfterChange))
    }

    private func check(_ partition: TopicPartition, against header: FetchResponsePartition) {
        guard let member = members[partition] else { return }
        if header.errorCode != .none {
            client.findLeader(of: partition, after: header)
            end(partition, with: .failed)
        } else if header.highWatermark != member.wanted.offset || header.logStartOffset != member.logStartOffset {
            end(partition, with: .moved)
        }
    }

    private func endPartitions(missingFrom fetched: Client.Fetched) {
        for (partition, member) in members where member.firstRequestNumber <= requestCount && fetched[partition] == nil
        {
            end(partition, with: .failed)
        }
    }

    private func endOutdatedPartitions() {
        for (partition, member) in members {
            let state = client.metadata.partition(partition)
            let isSameTopic = client.metadata.topics[partition.topic]?.id == member.wanted.topicId
            let isCurrent = isSameTopic && state?.leader == node && state?.leaderEpoch == member.wanted.leaderEpoch
            if !isCurrent { end(partition, with: .moved) }
        }
    }

    private func end(_ partition: TopicPartition, with event: Event) {
        guard members[partition] != nil else { return }
        let last = confirmation(of: partition)
        remove(partition)
        onEvent(partition, event, last)
    }
}
