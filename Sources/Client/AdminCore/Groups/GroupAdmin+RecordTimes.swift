import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletNetworking

/// What follows an offset in each of several partitions.
public struct RecordTimes {
    /// The time of the first record, in milliseconds since 1970. A record without a time is left out.
    public var timestamps: [TopicPartition: Int64] = [:]
    /// The partitions that were read to their end without a record.
    public var withoutRecords: Set<TopicPartition> = []
}

extension GroupAdmin {
    /// Finds out when the first record from an offset on was written, by a fetch of its batch.
    ///
    /// - Parameters:
    ///   - offsets: where to look, for each partition below where it ends.
    ///   - timeout: what is not found by then is left out; nil is the configuration's `callTimeout`.
    ///   - completion: is given what was found.
    public func recordTimes(
        at offsets: [TopicPartition: Int64], timeout: Interval? = nil,
        completion: @escaping (RecordTimes) -> Void
    ) {
        let search = RecordTimeReader(client: client, offsets: offsets, completion: completion)
        search.start(timeout: timeout ?? client.configuration.callTimeout)
    }
}

/// Reads one record of each of several partitions.
private final class RecordTimeReader: ConsumerDelegate {
    private let client: Client
    private let consumer: Consumer
    private var open: Set<TopicPartition>
    private let offsets: [TopicPartition: Int64]
    private var times = RecordTimes()
    private var completion: ((RecordTimes) -> Void)?
    private var timer: ClientTimer?
    /// The consumer does not keep its delegate.
    private var itself: RecordTimeReader?

    init(
        client: Client, offsets: [TopicPartition: Int64], completion: @escaping (RecordTimes) -> Void
    ) {
        self.client = client
        self.offsets = offsets
        self.completion = completion
        open = Set(offsets.keys)
        var configuration = ConsumerConfiguration()
        // Of most partitions a batch comes with the first response; a larger one comes when its turn is first.
        configuration.partitionMaximumBytes = 64 << 10
        configuration.maximumBytes = 8 << 20
        // What was read up to an offset that is gone by now: the first record that is left is the oldest unread.
        configuration.offsetReset = .earliest
        consumer = Consumer(client: client, configuration: configuration)
    }

    func start(timeout: Interval) {
        itself = self
        consumer.delegate = self
        timer = client.loop.schedule(after: timeout) { [weak self] in self?.finish() }
        for (partition, offset) in offsets.sorted(by: { $0.key < $1.key }) {
            consumer.assign(partition, from: .offset(offset))
        }
        if open.isEmpty { client.loop.atEndOfTick { self.finish() } }
    }

    func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        if record.timestamp >= 0 { times.timestamps[partition] = record.timestamp }
        close(partition)
    }

    func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        guard position >= end, open.contains(partition) else { return }
        times.withoutRecords.insert(partition)
        close(partition)
    }

    func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        close(partition)
    }

    private func close(_ partition: TopicPartition) {
        consumer.unassign(partition)
        open.remove(partition)
        if open.isEmpty { finish() }
    }

    private func finish() {
        guard let completion else { return }
        self.completion = nil
        if let timer { client.loop.cancel(timer) }
        consumer.close()
        itself = nil
        completion(times)
    }
}
