import Bytes
import KafkaConnections
import Runtime

/// Reads the committed records of some ranges of offsets, once. It reads only while it is retained.
public final class RangeReader: ConsumerDelegate {
    private let consumer: Consumer
    private var rest: [TopicPartition: Range<Int64>]
    private let visit: (ConsumedRecord, TopicPartition) -> Bool
    private var completion: ((Result<Void, ClientError>) -> Void)?

    /// - Parameter take: returns false to end the reading.
    public init(
        _ ranges: [TopicPartition: Range<Int64>], client: Client,
        visit: @escaping (ConsumedRecord, TopicPartition) -> Bool,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var configuration = ConsumerConfiguration()
        (configuration.isolationLevel, configuration.offsetReset) = (.readCommitted, .earliest)
        configuration.maximumWait = .milliseconds(100)
        consumer = Consumer(client: client, configuration: configuration)
        (rest, self.visit, self.completion) = (ranges.filter { !$0.value.isEmpty }, visit, completion)
        consumer.delegate = self
        for (partition, range) in rest { consumer.assign(partition, from: .offset(range.lowerBound)) }
        if rest.isEmpty { client.loop.atEndOfTick { [weak self] in self?.finish(.success(())) } }
    }

    public func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        if rest[partition]?.contains(record.offset) == true, !visit(record, partition) { finish(.success(())) }
    }

    public func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        guard let range = rest[partition], position >= range.upperBound else { return }
        rest[partition] = nil
        consumer.unassign(partition)
        if rest.isEmpty { finish(.success(())) }
    }

    public func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        finish(.failure(error))
    }

    private func finish(_ result: Result<Void, ClientError>) {
        consumer.close()
        completion.take()?(result)
    }
}
