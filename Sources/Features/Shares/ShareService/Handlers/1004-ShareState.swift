import MartletAuthorization
import MartletBrokerCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// ShareState, version 0: Martlet's own API between brokers. See `ShareRouter`.
enum ShareStateHandler {
    static func handle(_ context: RequestContext, service: ShareGroupService) throws {
        let isAllowed = context.may(.clusterAction, on: .cluster)
        let body = try context.decode(
            ShareStateRequest.self, maximumElements: 1_000, maximumBytes: isAllowed ? .max : nil)
        let respond: (ShareStateResponse) -> Void = context.respondLater()
        let results = ResultCollector<ShareStateResult>(count: body.operations.count) {
            respond(ShareStateResponse(results: $0))
        }
        for (index, operation) in body.operations.enumerated() {
            guard isAllowed else {
                results.put(ShareStateResult(errorCode: .clusterAuthorizationFailed), at: index)
                continue
            }
            service.environment.router.serve(operation) { results.put($0, at: index) }
        }
    }
}
