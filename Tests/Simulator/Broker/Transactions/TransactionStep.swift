import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletTransactionCoordinator

/// One request of a transactional producer.
enum TransactionStep: Equatable {
    /// Has the topic of the coordinators created.
    case findCoordinator(keyType: Int8)
    case initialize
    /// InitProducerId by an instance that only wants its next epoch (KIP-360).
    case bumpEpoch
    case add(ClusterModel.Place)
    case produce(ClusterModel.Place, batch: Int)
    case addOffsets(group: String)
    case commitOffset(Int, group: String)
    case end(isCommit: Bool)
    case marker(ClusterModel.Place, isCommit: Bool)

    enum Destination: Hashable {
        case transactionCoordinator
        case groupCoordinator
        case leader(ClusterModel.Place)
    }

    var destination: Destination {
        switch self {
        case .findCoordinator, .initialize, .bumpEpoch, .add, .addOffsets, .end: .transactionCoordinator
        case .commitOffset: .groupCoordinator
        case .produce(let place, _), .marker(let place, _): .leader(place)
        }
    }

    /// Whether it is made before `end`, as a part of a transaction.
    var isWrite: Bool {
        switch self {
        case .add, .produce, .addOffsets, .commitOffset: true
        case .findCoordinator, .initialize, .bumpEpoch, .end, .marker: false
        }
    }

    var isEnd: Bool { if case .end = self { true } else { false } }

    /// The step that adds the partition of this one to the transaction.
    var addition: TransactionStep? {
        switch self {
        case .produce(let place, _): .add(place)
        case .commitOffset(_, let group): .addOffsets(group: group)
        default: nil
        }
    }

    /// The marker for the partition of a batch.
    func marker(isCommit: Bool) -> TransactionStep? {
        if case .produce(let place, _) = self { .marker(place, isCommit: isCommit) } else { nil }
    }

    var name: String {
        switch self {
        case .findCoordinator: "FindCoordinator"
        case .initialize: "InitProducerId"
        case .bumpEpoch: "the next epoch"
        case .add: "AddPartitionsToTxn"
        case .produce(_, let batch): "batch \(batch)"
        case .addOffsets: "AddOffsetsToTxn"
        case .commitOffset: "TxnOffsetCommit"
        case .end(let isCommit): isCommit ? "commit" : "abort"
        case .marker: "WriteTxnMarkers"
        }
    }
}

/// What a producer says about itself in its requests.
struct TransactionalIdentity {
    typealias Request = ClientRequest<TransactionStep>

    let id: String
    let version: TransactionVersion
    let timeoutMs: Int32
    var producer = ProducerIDAndEpoch.unknown

    func request(_ step: TransactionStep, _ model: ClusterModel) throws -> Request {
        switch step {
        case .findCoordinator(let keyType):
            var request = FindCoordinatorRequest()
            (request.key, request.keyType) = (id, keyType)
            return try Request(request, version: 3, step)
        case .initialize, .bumpEpoch:
            var request = InitProducerIdRequest()
            (request.transactionalId, request.transactionTimeoutMs) = (id, timeoutMs)
            if step == .bumpEpoch { (request.producerId, request.producerEpoch) = (producer.id, producer.epoch) }
            return try Request(request, version: 4, step)
        case .add(let place): return try Request(add(place, model), version: 3, step)
        case .produce(_, let batch):
            let request = try ClientRequest<[Int]>.produce(
                [batch], transactionalID: id, acks: -1, version: version == .two ? 12 : 11, known: model)
            return Request(.produce, version: request.version, step) { $0.write(request.body) }
        case .addOffsets(let group):
            var request = AddOffsetsToTxnRequest()
            (request.transactionalId, request.groupId) = (id, group)
            (request.producerId, request.producerEpoch) = (producer.id, producer.epoch)
            return try Request(request, version: 3, step)
        case .commitOffset(let offset, let group):
            return try Request(commit(offset, of: group, model), version: version == .two ? 5 : 3, step)
        case .end(let isCommit):
            var request = EndTxnRequest()
            (request.transactionalId, request.committed) = (id, isCommit)
            (request.producerId, request.producerEpoch) = (producer.id, producer.epoch)
            return try Request(request, version: version == .two ? 5 : 3, step)
        case .marker(let place, let isCommit): return try Request(marker(place, isCommit, model), version: 2, step)
        }
    }

    private func add(_ place: ClusterModel.Place, _ model: ClusterModel) -> AddPartitionsToTxnRequest {
        var topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
        (topic.name, topic.partitions) = (model.topics[place.topic].name, [Int32(place.partition)])
        var request = AddPartitionsToTxnRequest()
        (request.v3AndBelowTransactionalId, request.v3AndBelowTopics) = (id, [topic])
        (request.v3AndBelowProducerId, request.v3AndBelowProducerEpoch) = (producer.id, producer.epoch)
        return request
    }

    private func commit(_ offset: Int, of group: String, _ model: ClusterModel) -> TxnOffsetCommitRequest {
        var partition = TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition()
        partition.committedOffset = Int64(offset)
        var topic = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic()
        (topic.name, topic.partitions) = (model.topics[0].name, [partition])
        var request = TxnOffsetCommitRequest()
        (request.transactionalId, request.groupId, request.topics) = (id, group, [topic])
        (request.producerId, request.producerEpoch) = (producer.id, producer.epoch)
        return request
    }

    private func marker(_ place: ClusterModel.Place, _ isCommit: Bool, _ model: ClusterModel) -> WriteTxnMarkersRequest
    {
        var topic = WriteTxnMarkersRequest.WritableTxnMarkerTopic()
        (topic.name, topic.partitionIndexes) = (model.topics[place.topic].name, [Int32(place.partition)])
        var marker = WriteTxnMarkersRequest.WritableTxnMarker()
        (marker.producerId, marker.producerEpoch) = (producer.id, producer.epoch + (version == .two ? 1 : 0))
        (marker.transactionResult, marker.transactionVersion) = (isCommit, Int8(version.rawValue))
        (marker.coordinatorEpoch, marker.topics) = (model.transactions.coordinatorEpochs[producer.id] ?? 0, [topic])
        var request = WriteTxnMarkersRequest()
        request.markers = [marker]
        return request
    }
}

/// What a producer takes from the response to a step.
struct TransactionStepResponse {
    let error: ErrorCode
    /// Who writes from now on.
    private(set) var producer: ProducerIDAndEpoch?
    /// Where a batch is stored.
    private(set) var offset: Int64 = -1

    init(_ body: UnsafeRawBufferPointer, to request: ClientRequest<TransactionStep>, _ model: ClusterModel) throws {
        var cursor = ByteCursor(body)
        let version = request.version
        let code: ErrorCode?
        switch request.purpose {
        case .findCoordinator: code = try FindCoordinatorResponse(from: &cursor, version: version).errorCode
        case .initialize, .bumpEpoch:
            let response = try InitProducerIdResponse(from: &cursor, version: version)
            (code, producer) = (response.errorCode, .init(id: response.producerId, epoch: response.producerEpoch))
        case .add:
            let response = try AddPartitionsToTxnResponse(from: &cursor, version: version)
            code = response.resultsByTopicV3AndBelow.first?.resultsByPartition.first?.partitionErrorCode
        case .produce(_, let batch):
            let result = try ClientRequest(.produce, version: version, [batch]) { _ in }.outcomes(body, model)[0].result
            (code, offset) = (result.errorCode, result.baseOffset)
        case .addOffsets: code = try AddOffsetsToTxnResponse(from: &cursor, version: version).errorCode
        case .commitOffset:
            let response = try TxnOffsetCommitResponse(from: &cursor, version: version)
            code = response.topics.first?.partitions.first?.errorCode
        case .end:
            let response = try EndTxnResponse(from: &cursor, version: version)
            code = response.errorCode
            if version >= 5 { producer = .init(id: response.producerId, epoch: response.producerEpoch) }
        case .marker: preconditionFailure("markers are only replayed, and nobody reads those responses")
        }
        guard let code else { throw ModelFailure("the response to \(request.purpose) has no partition") }
        error = code
    }
}
