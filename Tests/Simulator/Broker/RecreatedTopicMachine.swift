import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogModels
import MartletModelSupport
import MartletRecords

/// Creates a topic, writes to it, reads it, deletes it, and creates another topic with the same name. No other client uses the topic.
/// Its records stay until it is deleted, and are not in the next topic.
struct RecreatedTopicMachine: ClientMachine {
    enum Purpose: Sendable {
        case delete
        case create
        case produce(Int)
        case fetch(Int)
    }

    private enum State {
        /// Can become `absent`.
        case unknown
        /// Can become `present`, or `unknown` when the response to the creation is lost.
        case absent
        /// Can become `absent`, or `unknown` when the response to the deletion is lost.
        case present
    }

    private struct Written {
        let batch: ClusterModel.SentBatch
        /// Which topic of the name it was sent to.
        let generation: Int
        /// Where the broker said that it is.
        var offset: Int64?
        /// The broker has responded, so the batch will not arrive later.
        var expectsResponse = false
    }

    private static let name = "recreated"
    private static let partitions = 2
    private static let firstTimestamp: Int64 = 1_800_000_000_000

    private var generator: SeededGenerator
    private var state = State.unknown
    private var generation = 0
    private var written: [Written] = []

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    // MARK: Requests

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>? {
        guard outstanding == 0, generator.chance(0.3) else { return nil }
        switch state {
        case .unknown: return try delete()
        case .absent: return try create()
        case .present:
            if generator.chance(0.1) { return try delete() }
            let partition = Int.random(in: 0..<RecreatedTopicMachine.partitions, using: &generator)
            return try generator.chance(0.5) ? produce(to: partition) : fetch(partition)
        }
    }

    private func delete() throws -> ClientRequest<Purpose> {
        var request = DeleteTopicsRequest()
        request.topicNames = [RecreatedTopicMachine.name]
        request.timeoutMs = 10_000
        return try ClientRequest(request, version: 4, .delete)
    }

    private func create() throws -> ClientRequest<Purpose> {
        var topic = CreateTopicsRequest.CreatableTopic()
        topic.name = RecreatedTopicMachine.name
        topic.numPartitions = Int32(RecreatedTopicMachine.partitions)
        topic.replicationFactor = 1
        var request = CreateTopicsRequest()
        request.topics = [topic]
        request.timeoutMs = 10_000
        return try ClientRequest(request, version: 5, .create)
    }

    private mutating func produce(to partition: Int) throws -> ClientRequest<Purpose> {
        let number = written.count
        let count = Int.random(in: 1...3, using: &generator)
        let batch = Batch(
            count: count, timestamp: RecreatedTopicMachine.firstTimestamp + Int64(number), step: 0, valueSize: 30)
        let sent = ClusterModel.SentBatch(
            place: ClusterModel.Place(topic: 0, partition: partition), bytes: batch.bytes, recordCount: count,
            isDamaged: false, isIdempotent: false)
        written.append(Written(batch: sent, generation: generation))
        return try ClientRequest(.produce, version: 7, .produce(number)) { writer in
            var produce = try ProduceRequestWriter(
                version: 7, acks: -1, timeoutMs: 10_000, topicCount: 1, into: &writer)
            try produce.beginTopic(
                name: RecreatedTopicMachine.name, topicId: .zero, partitionCount: 1, into: &writer)
            sent.bytes.withUnsafeBytes { produce.partition(Int32(partition), records: $0, into: &writer) }
            produce.endTopic(into: &writer)
            produce.end(into: &writer)
        }
    }

    private func fetch(_ partition: Int) throws -> ClientRequest<Purpose> {
        try ClientRequest(.fetch, version: 7, .fetch(partition)) { writer in
            var fetch = try FetchRequestWriter(
                version: 7, parameters: FetchParameters(), topicCount: 1, into: &writer)
            try fetch.beginTopic(name: RecreatedTopicMachine.name, topicId: .zero, partitionCount: 1, into: &writer)
            fetch.partition(
                FetchPartition(index: Int32(partition), fetchOffset: 0, partitionMaxBytes: 1 << 20), into: &writer)
            fetch.endTopic(into: &writer)
            try fetch.beginForgottenTopics(count: 0, into: &writer)
            try fetch.end(into: &writer)
        }
    }

    // MARK: Responses

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel
    ) throws {
        var cursor = ByteCursor(body)
        switch request.purpose {
        case .delete:
            let response = try DeleteTopicsResponse(from: &cursor, version: request.version)
            try deleted(response.responses.first?.errorCode ?? .unknownServerError, &model)
        case .create:
            let response = try CreateTopicsResponse(from: &cursor, version: request.version)
            try created(response.topics.first?.errorCode ?? .unknownServerError, &model)
        case .produce(let number):
            let response = try ProduceResponseView(body, version: request.version)
            guard let result = response.topics.first(where: { _ in true })?.partitions.first(where: { _ in true })
            else {
                throw ModelFailure("recreated topic: no response to a produce")
            }
            written[number].expectsResponse = true
            if result.errorCode == .none { written[number].offset = result.baseOffset }
            model.note("recreated topic: batch \(number) \(result.errorCode) at \(result.baseOffset)")
        case .fetch(let partition):
            let response = try FetchResponseView(body, version: request.version)
            guard let result = response.topics.first(where: { _ in true })?.partitions.first(where: { _ in true })
            else {
                throw ModelFailure("recreated topic: no response to a fetch")
            }
            try read(result, partition)
        }
    }

    private mutating func deleted(_ error: ErrorCode, _ model: inout ClusterModel) throws {
        model.note("recreated topic: deletion \(error)")
        switch error {
        case .none: state = .absent
        case .unknownTopicOrPartition where state == .unknown: state = .absent
        case .unknownTopicOrPartition: throw ModelFailure("recreated topic: it is gone before it was deleted")
        default: state = .unknown
        }
    }

    private mutating func created(_ error: ErrorCode, _ model: inout ClusterModel) throws {
        model.note("recreated topic: creation \(error)")
        switch error {
        case .none:
            state = .present
            generation += 1
        case .topicAlreadyExists: throw ModelFailure("recreated topic: it exists after its deletion")
        default: state = .unknown
        }
    }

    private func read(_ response: FetchResponseView.Partition, _ partition: Int) throws {
        switch response.header.errorCode {
        case .none: break
        case .kafkaStorageError, .notLeaderOrFollower: return
        default:
            throw ModelFailure("recreated topic: partition \(partition) cannot be read: \(response.header.errorCode)")
        }
        var offsets: [Int: Int64] = [:]
        var batches = RecordBatches(response.records ?? UnsafeRawBufferPointer(start: nil, count: 0))
        var end: Int64 = 0
        while let batch = try batches.next() {
            let number = Int(batch.header.baseTimestamp - RecreatedTopicMachine.firstTimestamp)
            guard batch.header.baseOffset == end, written.indices.contains(number), offsets[number] == nil,
                written[number].batch.place.partition == partition, written[number].batch.isStored(as: batch.bytes)
            else { throw ModelFailure("recreated topic: partition \(partition) has something else at \(end)") }
            guard written[number].generation == generation || !written[number].expectsResponse else {
                throw ModelFailure("recreated topic: batch \(number) has come back from a deleted topic")
            }
            offsets[number] = end
            end = batch.header.nextOffset
        }
        for (number, sent) in written.enumerated()
        where sent.generation == generation && sent.batch.place.partition == partition && sent.offset != nil
            && sent.offset != offsets[number]
        {
            throw ModelFailure("recreated topic: batch \(number) is not where it was acknowledged")
        }
    }

    mutating func lost(_ purposes: [Purpose], _ model: inout ClusterModel) {
        for purpose in purposes {
            switch purpose {
            case .delete, .create: state = .unknown
            case .produce, .fetch: break
            }
        }
    }
}
