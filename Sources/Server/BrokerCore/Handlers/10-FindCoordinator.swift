import MartletAuthorization
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// FindCoordinator, versions 0 to 6. Version 1 added key types and an error message; 3 flexible encoding; 4 several
/// keys; 5 the error TRANSACTION_ABORTABLE; 6 share groups.
///
/// The first request for a coordinator of groups or of transactions creates the topic with their state. There are no
/// share coordinators: a share group's state is with its group coordinator.
enum FindCoordinatorHandler {
    private typealias Row = FindCoordinatorResponse.Coordinator

    private static let groupType: Int8 = 0
    private static let transactionType: Int8 = 1
    private static let shareType: Int8 = 2

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(FindCoordinatorRequest.self, maximumElements: context.limits.topics)
        let keys = context.version < 4 ? [body.key] : body.coordinatorKeys
        context.respondInSlices(keys) { key in
            find(key, type: body.keyType, context: context)
        } response: { rows in
            guard context.version < 4, let row = rows.first else { return FindCoordinatorResponse(coordinators: rows) }
            return FindCoordinatorResponse(
                errorCode: row.errorCode, errorMessage: row.errorCode == .none ? "NONE" : row.errorMessage,
                nodeId: row.nodeId, host: row.host, port: row.port)
        }
    }

    private static func find(_ key: String, type: Int8, context: RequestContext) -> Row {
        func failure(_ error: ErrorCode, message: String) -> Row {
            Row(key: key, nodeId: -1, port: -1, errorCode: error, errorMessage: message)
        }
        guard type == groupType || type == transactionType else {
            // In versions 4 and 5 Kafka sends no message about share groups, which came with version 6.
            let isLater = type == shareType && (context.version == 4 || context.version == 5)
            return failure(.invalidRequest, message: isLater ? "" : "There are no coordinators of this type.")
        }
        if let denial = context.denial(of: .describe, on: type == groupType ? .group(key) : .transactionalID(key)) {
            return failure(denial.code, message: denial.message ?? "")
        }
        let topic = type == groupType ? CoordinatorTopic.groups : .transactions
        guard let leader = topic.locate(key, in: context.topics)?.route.leader,
            !context.shard.controllerChannel.isCreating(topic.name)
        else {
            context.shard.controllerChannel.create(topic.name)
            return failure(.coordinatorNotAvailable, message: "The topic \(topic.name) is being created.")
        }
        let brokers = context.image.brokers(on: context.listener.name)
        guard let broker = brokers.first(where: { $0.id == leader }) else {
            return failure(.coordinatorNotAvailable, message: "The coordinator is not available.")
        }
        return Row(key: key, nodeId: broker.id.rawValue, host: broker.host, port: Int32(broker.port))
    }
}
