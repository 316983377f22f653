import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport

/// Creates topics, one after the other.
struct TopicCreator: ClientMachine {
    private let count: Int
    private let replicas: Int16
    private var generator: SeededGenerator
    /// The topic that is asked for, and whether an earlier request may have made it.
    private var isInDoubt = false
    private var partitions: Int

    /// - Parameter partitions: of the first topic.
    init(count: Int, replicas: Int16 = 1, partitions: Int? = nil, seed: UInt64) {
        self.count = count
        self.replicas = replicas
        generator = SeededGenerator(seed: seed)
        self.partitions = partitions ?? Int.random(in: 1...4, using: &generator)
    }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<String>? {
        guard outstanding == 0, model.topics.count < count, model.topics.isEmpty || generator.chance(0.02) else {
            return nil
        }
        var segments = CreateTopicsRequest.CreatableTopicConfig()
        segments.name = "segment.ms"
        segments.value = generator.chance(0.5) ? "300" : "604800000"
        var topic = CreateTopicsRequest.CreatableTopic()
        topic.name = "topic\(model.topics.count)"
        topic.numPartitions = Int32(partitions)
        topic.replicationFactor = replicas
        topic.configs = [segments]
        var request = CreateTopicsRequest()
        request.topics = [topic]
        request.timeoutMs = 10_000
        return try ClientRequest(request, version: 5, topic.name)
    }

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<String>, _ model: inout ClusterModel
    ) throws {
        var cursor = ByteCursor(body)
        let response = try CreateTopicsResponse(from: &cursor, version: request.version)
        let error = response.topics.first.map { $0.errorCode }
        switch error {
        case ErrorCode.none?: break
        case .topicAlreadyExists? where isInDoubt: break
        case .kafkaStorageError?:
            isInDoubt = true
            return
        case .invalidReplicationFactor?,
            .requestTimedOut? where model.isReplicated:
            isInDoubt = true
            return
        default: throw ModelFailure("topic \(request.purpose) is not created: \(error, default: "no response")")
        }
        isInDoubt = false
        model.created(request.purpose, partitions: partitions)
        partitions = Int.random(in: 1...4, using: &generator)
    }

    mutating func lost(_ purposes: [String], _ model: inout ClusterModel) {
        if !purposes.isEmpty { isInDoubt = true }
    }
}
