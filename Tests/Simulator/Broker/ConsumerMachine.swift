import MartletBytes
import MartletKafkaProtocol
import MartletModelSupport
import MartletRecords

/// A consumer of all partitions. On each connection it reads everything from the start, and then waits for more.
struct ConsumerMachine: ClientMachine {
    enum Purpose: Sendable {
        /// Asks for the first offset, or the end, of a partition whose log reached so far when it asked.
        case offset(ClusterModel.Place, isEarliest: Bool, known: Int64)
        /// Reads partitions from an offset on whose logs reached so far.
        case fetch([ClusterModel.Place: (offset: Int64, known: Int64)])
    }

    static let breaksConnections = true

    /// Which consumer it is.
    private let id: Int
    private let version: Int16
    private let readsCommitted: Bool
    private var generator: SeededGenerator

    init(_ id: Int = 0, readsFollowers: Bool = false, readsCommitted: Bool = false, seed: UInt64) {
        self.id = id
        self.readsCommitted = readsCommitted
        generator = SeededGenerator(seed: seed)
        version = Int16.random(in: (readsFollowers ? 11 : 4)...12, using: &generator)
    }

    mutating func connected(_ model: inout ClusterModel) { model.readEnds[id] = [:] }

    mutating func lost(_ purposes: [Purpose], _ model: inout ClusterModel) { model.readEnds[id] = [:] }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>? {
        guard outstanding == 0, let place = model.places.randomElement(using: &generator) else { return nil }
        return generator.chance(0.1) ? try askForOffset(of: place, model) : try fetch(model)
    }

    private mutating func askForOffset(
        of place: ClusterModel.Place, _ model: ClusterModel
    ) throws -> ClientRequest<Purpose> {
        let isEarliest = generator.chance(0.3)
        var partition = ListOffsetsRequest.ListOffsetsPartition()
        partition.partitionIndex = Int32(place.partition)
        partition.timestamp = isEarliest ? -2 : -1
        var topic = ListOffsetsRequest.ListOffsetsTopic()
        topic.name = model.topics[place.topic].name
        topic.partitions = [partition]
        var request = ListOffsetsRequest()
        request.replicaId = -1
        request.topics = [topic]
        return try ClientRequest(
            request, version: 5, .offset(place, isEarliest: isEarliest, known: model[place].end))
    }

    private mutating func fetch(_ model: ClusterModel) throws -> ClientRequest<Purpose> {
        var parameters = FetchParameters()
        parameters.isolationLevel = readsCommitted ? 1 : 0
        parameters.maxWaitMs = Int32.random(in: 0...300, using: &generator)
        parameters.minBytes = generator.chance(0.9) ? 1 : 10_000
        parameters.maxBytes = generator.chance(0.8) ? 1 << 20 : 5_000
        // A client may know an older leader epoch than the broker, or a newer one.
        let epoch = model.isReplicated && generator.chance(0.02) ? Int32.random(in: 0...20, using: &generator) : -1
        var asked: [ClusterModel.Place: (offset: Int64, known: Int64)] = [:]
        for place in model.places { asked[place] = (model.readEnds[id]?[place] ?? 0, model[place].end) }
        return try ClientRequest(.fetch, version: version, .fetch(asked)) { writer in
            var fetch = try FetchRequestWriter(
                version: version, parameters: parameters, topicCount: model.topics.count, into: &writer)
            for (index, topic) in model.topics.enumerated() {
                try fetch.beginTopic(
                    name: topic.name, topicId: .zero, partitionCount: topic.partitions.count, into: &writer)
                for partition in topic.partitions.indices {
                    let offset = model.readEnds[id]?[ClusterModel.Place(topic: index, partition: partition)] ?? 0
                    var wanted = FetchPartition(
                        index: Int32(partition), fetchOffset: offset, partitionMaxBytes: 1 << 20)
                    wanted.currentLeaderEpoch = epoch
                    fetch.partition(wanted, into: &writer)
                }
                fetch.endTopic(into: &writer)
            }
            try fetch.beginForgottenTopics(count: 0, into: &writer)
            try fetch.end(into: &writer)
        }
    }

    // MARK: Responses

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel
    ) throws {
        switch request.purpose {
        case .offset(let place, let isEarliest, let known):
            var cursor = ByteCursor(body)
            let response = try ListOffsetsResponse(from: &cursor, version: request.version)
            guard let result = response.topics.first?.partitions.first else {
                throw ModelFailure("\(model.describe(place)): no response to ListOffsets")
            }
            guard try isServed(result.errorCode, place, model) else { return }
            if !isEarliest { return try model.reached(result.offset, in: place, known: known) }
            guard result.offset == 0 else {
                throw ModelFailure("\(model.describe(place)): the log starts at \(result.offset)")
            }
        case .fetch(let asked):
            let response = try FetchResponseView(body, version: request.version)
            for topic in response.topics {
                let name = String(decoding: topic.name, as: UTF8.self)
                guard let index = model.topics.firstIndex(where: { $0.name == name }) else {
                    throw ModelFailure("a response for topic \(name), which was not asked for")
                }
                for partition in topic.partitions {
                    let place = ClusterModel.Place(topic: index, partition: Int(partition.header.index))
                    guard let asked = asked[place] else {
                        throw ModelFailure("a response for \(name)-\(partition.header.index), which was not asked for")
                    }
                    try read(partition, place, asked, &model)
                }
            }
        }
    }

    private mutating func read(
        _ response: FetchResponseView.Partition, _ place: ClusterModel.Place, _ asked: (offset: Int64, known: Int64),
        _ model: inout ClusterModel
    ) throws {
        guard try isServed(response.header.errorCode, place, model) else { return }
        try model.reached(response.header.highWatermark, in: place, known: asked.known)
        guard let records = response.records else { return }
        var batches = RecordBatches(records)
        var offset = asked.offset
        var aborted = response.header.abortedTransactions ?? []
        while let batch = try batches.next() {
            let index = aborted.firstIndex { $0.producerId == batch.header.producerId && $0.firstOffset <= offset }
            try model.read(batch, from: place, expected: offset, isAborted: readsCommitted ? index != nil : nil)
            if let index, EndTransactionMarker(controlBatch: batch)?.outcome == .abort { aborted.remove(at: index) }
            offset = batch.header.nextOffset
        }
        model.readEnds[id, default: [:]][place] = offset
    }

    /// False for a moment in which a partition is not served: the disk has failed, or the broker stops.
    private func isServed(_ error: ErrorCode, _ place: ClusterModel.Place, _ model: ClusterModel) throws -> Bool {
        switch error {
        case .none: return true
        case .kafkaStorageError, .notLeaderOrFollower: return false
        // A replica that was moved away and back follows with an empty log. Clients ask the leader then (KIP-392).
        case .offsetOutOfRange where model.isReplicated && version >= 11: return false
        case .fencedLeaderEpoch where model.isReplicated, .unknownLeaderEpoch where model.isReplicated: return false
        case .leaderNotAvailable, .offsetNotAvailable,
            .unknownTopicOrPartition where model.isReplicated:
            return false
        default: throw ModelFailure("\(model.describe(place)) cannot be read: \(error)")
        }
    }
}
