import MartletBytes
import MartletKafkaProtocol
import MartletModelSupport

/// A producer without sequences. It never sends a batch again, so each of its batches is in the log once or not at all.
struct ProducerMachine: ClientMachine {
    static let breaksConnections = true

    private let version: Int16
    private let inFlight: Int
    private var generator: SeededGenerator
    private(set) var isMisdirected = false

    init(seed: UInt64) {
        generator = SeededGenerator(seed: seed)
        version = Int16.random(in: 3...12, using: &generator)
        inFlight = Int.random(in: 1...8, using: &generator)
    }

    mutating func connected(_ model: inout ClusterModel) { isMisdirected = false }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<[Int]>? {
        guard outstanding < inFlight, !model.places.isEmpty, generator.chance(0.5) else { return nil }
        var numbers: [Int] = []
        var places = model.places
        for _ in 0..<(generator.chance(0.8) ? 1 : 3) where !places.isEmpty {
            let place = places.remove(at: Int.random(in: places.indices, using: &generator))
            numbers.append(
                model.makeBatch(
                    for: place, count: Int.random(in: 1...4, using: &generator),
                    valueSize: Int.random(in: 0...(generator.chance(0.1) ? 10_000 : 300), using: &generator),
                    isDamaged: generator.chance(0.05)))
        }
        let acks: Int16 = generator.chance(0.8) ? -1 : generator.chance(0.5) ? 1 : 0
        return try .produce(numbers, acks: acks, version: version, &model)
    }

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<[Int]>, _ model: inout ClusterModel
    ) throws {
        for (number, response) in try request.outcomes(body, model) {
            if response.errorCode == .none {
                try model.acknowledged(number, at: response.baseOffset)
            } else {
                model.note("batch \(number): \(response.errorCode)")
                if response.errorCode == .notLeaderOrFollower { isMisdirected = generator.chance(0.3) }
            }
        }
    }
}

extension ClientRequest<[Int]> {
    /// Sends batches, each to the partition that it was made for.
    static func produce(
        _ numbers: [Int], acks: Int16, version: Int16, _ model: inout ClusterModel
    ) throws -> ClientRequest {
        for number in numbers { model.sent(number, acks: acks) }
        return try produce(numbers, transactionalID: nil, acks: acks, version: version, known: model)
    }

    static func produce(
        _ numbers: [Int], transactionalID: String?, acks: Int16, version: Int16, known: ClusterModel
    ) throws -> ClientRequest {
        let topics = Dictionary(grouping: numbers) { known.batch($0).place.topic }.sorted { $0.key < $1.key }
        var request = try ClientRequest(.produce, version: version, topics.flatMap(\.value)) { writer in
            var produce = try ProduceRequestWriter(
                version: version, transactionalId: transactionalID, acks: acks, timeoutMs: 10_000,
                topicCount: topics.count, into: &writer)
            for (topic, numbers) in topics {
                try produce.beginTopic(
                    name: known.topics[topic].name, topicId: .zero, partitionCount: numbers.count, into: &writer)
                for number in numbers {
                    let batch = known.batch(number)
                    batch.bytes.withUnsafeBytes {
                        produce.partition(Int32(batch.place.partition), records: $0, into: &writer)
                    }
                }
                produce.endTopic(into: &writer)
            }
            produce.end(into: &writer)
        }
        request.expectsResponse = acks != 0
        return request
    }

    /// What became of each batch of a produce. Partitions are listed in the order of the request.
    func outcomes(
        _ body: UnsafeRawBufferPointer, _ model: ClusterModel
    ) throws -> [(number: Int, result: ProduceResponsePartition)] {
        let response = try ProduceResponseView(body, version: version)
        let responses = response.topics.flatMap { topic in
            topic.partitions.map { (String(decoding: topic.name, as: UTF8.self), $0) }
        }
        let expected = purpose.map { model.describe(model.batch($0).place) }
        guard responses.map({ "\($0.0)-\($0.1.index)" }) == expected else {
            throw ModelFailure("order: a produce to \(expected) gets \(responses.map { ($0.0, $0.1.index) })")
        }
        return Array(zip(purpose, responses.map(\.1)))
    }
}
