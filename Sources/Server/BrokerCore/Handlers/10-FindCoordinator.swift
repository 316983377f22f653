import Authorization
import Bytes
import Controller
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions

/// FindCoordinator, versions 0 to 6. Version 1 added key types and an error message; 3 flexible encoding; 4 several
/// keys; 5 the error TRANSACTION_ABORTABLE; 6 share groups.
///
/// The first request for a coordinator of groups or of transactions creates the topic with their state. There are no
/// share coordinators: a share group's state is with its group coordinator.
enum FindCoordinatorHandler {
    private static let groupType: Int8 = 0
    private static let transactionType: Int8 = 1
    private static let shareType: Int8 = 2

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            FindCoordinatorRequest.self, maximumElements: context.limits.topics)
        context.respondInSlices(context.version < 4 ? [body.key] : body.coordinatorKeys) {
            find($0, body.keyType, context)
        } response: { rows in
            var response = FindCoordinatorResponse()
            guard context.version < 4, let row = rows.first else {
                response.coordinators = rows
                return response
            }
            response.errorCode = row.errorCode
            response.errorMessage = row.errorCode == .none ? "NONE" : row.errorMessage
            response.nodeId = row.nodeId
            response.host = row.host
            response.port = row.port
            return response
        }
    }

    private static func find(
        _ key: String, _ type: Int8, _ context: RequestContext
    ) -> FindCoordinatorResponse.Coordinator {
        guard type == groupType || type == transactionType else {
            // In versions 4 and 5 Kafka sends no message about share groups, which came with version 6.
            let isLater = type == shareType && (context.version == 4 || context.version == 5)
            return row(key, .invalidRequest, isLater ? "" : "There are no coordinators of this type.")
        }
        if let denial = context.denial(.describe, type == groupType ? .group(key) : .transactionalID(key)) {
            return row(key, denial.code, denial.message ?? "")
        }
        let topic = type == groupType ? CoordinatorTopic.groups : .transactions
        guard let leader = topic.locate(key, in: context.topics)?.route.leader,
            !context.shard.controllerChannel.isCreating(topic.name)
        else {
            context.shard.controllerChannel.create(topic.name)
            return row(key, .coordinatorNotAvailable, "The topic \(topic.name) is being created.")
        }
        guard let broker = context.image.brokers(on: context.listener.name).first(where: { $0.id == leader })
        else {
            return row(key, .coordinatorNotAvailable, "The coordinator is not available.")
        }
        var found = FindCoordinatorResponse.Coordinator()
        found.key = key
        found.nodeId = broker.id.rawValue
        found.host = broker.host
        found.port = Int32(broker.port)
        return found
    }

    private static func row(
        _ key: String, _ error: ErrorCode, _ message: String
    ) -> FindCoordinatorResponse.Coordinator {
        var row = FindCoordinatorResponse.Coordinator()
        row.key = key
        row.errorCode = error
        row.errorMessage = message
        row.nodeId = -1
        row.port = -1
        return row
    }
}
