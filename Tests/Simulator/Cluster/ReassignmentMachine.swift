import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

/// Moves partitions to other brokers now and then, two or three of them.
struct ReassignmentMachine: ClientMachine {
    private let brokers: [Int32]
    private var generator: SeededGenerator

    init(brokers: [Int32], seed: UInt64) {
        self.brokers = brokers
        generator = SeededGenerator(seed: seed)
    }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<String>? {
        guard !model.areMovesPaused else { return nil }
        guard outstanding == 0, generator.chance(0.02), let place = model.places.randomElement(using: &generator) else {
            return nil
        }
        var partition = AlterPartitionReassignmentsRequest.ReassignablePartition()
        partition.partitionIndex = Int32(place.partition)
        let replicas = brokers.shuffled(using: &generator).prefix(Int.random(in: 2...3, using: &generator))
        partition.replicas = Array(replicas)
        var topic = AlterPartitionReassignmentsRequest.ReassignableTopic()
        topic.name = model.topics[place.topic].name
        topic.partitions = [partition]
        var request = AlterPartitionReassignmentsRequest()
        request.topics = [topic]
        model.note("\(model.describe(place)) is to move to \(Array(replicas))")
        return try ClientRequest(request, version: 0, model.describe(place))
    }

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<String>, _ model: inout ClusterModel
    ) throws {
        var cursor = ByteCursor(body)
        let response = try AlterPartitionReassignmentsResponse(from: &cursor, version: request.version)
        let code = response.responses.first?.partitions.first?.errorCode ?? response.errorCode
        model.note("\(request.purpose) moves: \(code)")
    }
}
