import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport

/// Reads the offsets that transactions commit. While they settle, it also asks what is still open.
struct InspectorMachine: ClientMachine {
    enum Purpose: Sendable {
        /// With the offsets that were known to be committed when it asked.
        case offsets(known: [String: Int], isStable: Bool)
        case states
        case ends(isStable: Bool)
    }

    private let offsetsPartitions: Int
    private var generator: SeededGenerator

    init(offsetsPartitions: Int, seed: UInt64) {
        self.offsetsPartitions = offsetsPartitions
        generator = SeededGenerator(seed: seed)
    }

    /// The topics that transactions write to, with their numbers of partitions.
    static func topics(_ model: ClusterModel, offsetsPartitions: Int) -> [(name: String, count: Int)] {
        model.topics.map { ($0.name, $0.partitions.count) } + [("__consumer_offsets", offsetsPartitions)]
    }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>? {
        guard outstanding == 0, !model.topics.isEmpty, generator.chance(0.7) else { return nil }
        let history = model.transactions
        guard history.isSettling, history.busyProducers.isEmpty else {
            return try askForOffsets(of: history.recentGroups, isStable: generator.chance(0.7), model)
        }
        switch Int.random(in: 0..<3, using: &generator) {
        case 0: return try askForOffsets(of: history.groups.keys.sorted(), isStable: true, model)
        case 1: return try askForEnds(isStable: generator.chance(0.5), model)
        default:
            var request = DescribeTransactionsRequest()
            request.transactionalIds = history.ids.keys.sorted()
            return try ClientRequest(request, version: 0, .states)
        }
    }

    private func askForOffsets(of groups: [String], isStable: Bool, _ model: ClusterModel) throws -> ClientRequest<
        Purpose
    > {
        var topic = OffsetFetchRequest.OffsetFetchRequestTopics()
        (topic.name, topic.partitionIndexes) = (model.topics[0].name, [0])
        var request = OffsetFetchRequest()
        request.requireStable = isStable
        var known: [String: Int] = [:]
        for name in groups {
            var group = OffsetFetchRequest.OffsetFetchRequestGroup()
            (group.groupId, group.topics) = (name, [topic])
            request.groups.append(group)
            known[name] = model.transactions.offset(of: name)
        }
        return try ClientRequest(request, version: 8, .offsets(known: known, isStable: isStable))
    }

    private func askForEnds(isStable: Bool, _ model: ClusterModel) throws -> ClientRequest<Purpose> {
        var request = ListOffsetsRequest()
        (request.replicaId, request.isolationLevel) = (-1, isStable ? 1 : 0)
        request.topics = InspectorMachine.topics(model, offsetsPartitions: offsetsPartitions).map { name, count in
            var topic = ListOffsetsRequest.ListOffsetsTopic()
            topic.name = name
            topic.partitions = (0..<Int32(count)).map { index in
                var partition = ListOffsetsRequest.ListOffsetsPartition()
                (partition.partitionIndex, partition.timestamp) = (index, -1)
                return partition
            }
            return topic
        }
        return try ClientRequest(request, version: 5, .ends(isStable: isStable))
    }

    // MARK: Responses

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel
    ) throws {
        var cursor = ByteCursor(body)
        switch request.purpose {
        case .offsets(let known, let isStable):
            for group in try OffsetFetchResponse(from: &cursor, version: request.version).groups {
                guard let row = group.topics.first?.partitions.first, row.errorCode == .none else { continue }
                let (name, offset) = (group.groupId, Int(row.committedOffset))
                try model.transactions.read(offset: offset, of: name)
                guard isStable else { continue }
                if let known = known[name], offset < known, !model.isReplicated {
                    throw ModelFailure("\(name): the stable offset is \(offset), and \(known) was committed")
                }
                model.transactions.inspection.offsets[name] = offset
            }
        case .states:
            let response = try DescribeTransactionsResponse(from: &cursor, version: request.version)
            for row in response.transactionStates where row.errorCode == .none {
                model.transactions.inspection.states[row.transactionalId] = row.transactionState
            }
        case .ends(let isStable):
            for topic in try ListOffsetsResponse(from: &cursor, version: request.version).topics {
                for row in topic.partitions where row.errorCode == .none {
                    let name = "\(topic.name)-\(row.partitionIndex)"
                    model.transactions.inspection[keyPath: isStable ? \Inspection.stableEnds : \Inspection.ends][name] =
                        row.offset
                }
            }
        }
    }
}
